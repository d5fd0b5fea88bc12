using Coordinator.Api.Access;
using Coordinator.Api.Access.LocalUsers;
using Coordinator.Api.Health;
using Coordinator.Contracts;
using Coordinator.Peers.Memory;

namespace Coordinator.Silo.Http;

/// <summary>Limits and security options for a server's HTTP and WebSocket interfaces.</summary>
public sealed class HttpInterfaceOptions
{
    /// <summary>
    /// Gets or sets the Host header values that the server accepts in addition to loopback addresses and the
    /// connection's local address.
    /// </summary>
    /// <value>Names ("silo-1.example") or names with a port ("silo-1.example:7400"). The default is empty.</value>
    public IReadOnlyList<string> AllowedHosts { get; set; } = [];

    /// <summary>
    /// Gets or sets the origins, in addition to the server's own, from which browsers are allowed to call the server.
    /// </summary>
    /// <value>Origins such as "https://console.example", or "*" for any origin. The default is empty.</value>
    public IReadOnlyList<string> AllowedOrigins { get; set; } = [];

    /// <summary>
    /// Gets or sets a value indicating whether anonymous requests are rejected, except for health checks and the
    /// console page.
    /// </summary>
    /// <value>
    /// The default is <see langword="false"/>, which leaves the permissions of anonymous callers to the access policy.
    /// </value>
    public bool RequireAuthentication { get; set; }

    /// <summary>
    /// Gets or sets the operator token. A caller with this token has all permissions, regardless of the access policy.
    /// </summary>
    /// <value>The default is <see langword="null"/>, which means that no token has these permissions.</value>
    public string? OperatorToken { get; set; }

    /// <summary>Gets or sets the identity provider whose JSON Web Tokens the server accepts.</summary>
    /// <value>The default is <see langword="null"/>, which accepts no JSON Web Tokens.</value>
    public JwtOptions? Jwt { get; set; }

    /// <summary>
    /// Gets or sets the encryption keys for secret configuration values. Each key must have at least 32 random bytes.
    /// </summary>
    /// <remarks>The first key encrypts, and all keys can decrypt. All servers need the same keys.</remarks>
    /// <value>If you do not set the keys, the server reads them from <c>Coordinator:Secrets:KeyFile</c>.</value>
    public IReadOnlyList<ReadOnlyMemory<byte>> SecretKeys { get => Secrets.KeysInCode ?? []; set => Secrets.KeysInCode = value; }

    /// <summary>
    /// Gets or sets the prefixes of the configuration keys whose values are encrypted as secrets. A write under these
    /// prefixes fails if the host neither has nor generates an encryption key.
    /// </summary>
    /// <value>If you set none, the server uses <c>Coordinator:Secrets:Prefixes</c> or "secrets/".</value>
    public IReadOnlyList<string> SecretPrefixes
    {
        get => Secrets.PrefixesInCode ?? EffectiveSecretOptions.DefaultPrefixes;
        set => Secrets.PrefixesInCode = value;
    }

    internal EffectiveSecretOptions Secrets { get; set; } = new();

    /// <summary>The secret handling of <c>coordctl</c> when it serves its own requests, or null in a server.</summary>
    internal CoordctlOfflineSecretPolicy? Offline { get; init; }

    /// <summary>The budget on which connections, watches and requests draw.</summary>
    internal MemoryBudget Memory { get; set; } = MemoryBudget.OfProcess;

    /// <summary>Each watch receives a progress notification every few seconds, which costs CPU time.</summary>
    internal const int WatchesPerProcessor = 50_000;

    internal int MaxWatches { get; set; } = WatchesPerProcessor * Environment.ProcessorCount;

    /// <summary>
    /// Whether the web server belongs to Coordinator. It then charges each connection when it accepts it, and buffers
    /// little of a body that is not being read.
    /// </summary>
    internal bool OwnsWebServer { get; set; }

    /// <summary>The check of other users of the machine, or null outside a dedicated server.</summary>
    internal LocalUserGuard? LocalUsers { get; set; }

    /// <summary>Returns the problems that only an application instance knows. A server has none.</summary>
    internal Func<IEnumerable<HealthProblem>> FindInstanceProblems { get; set; } = () => [];

    /// <summary>The source of stale snapshots without a running peer, or null outside a dedicated server.</summary>
    internal StoredSnapshotSaver? StoredSnapshots { get; set; }

    /// <summary>
    /// Gets or sets the prefixes of the configuration keys whose changes must be validated before they are applied. The
    /// application instances that use a key validate each write or deletion. If any instance rejects the change, the
    /// server rejects it too.
    /// </summary>
    /// <value>If you do not set the prefixes, the server uses <c>Coordinator:CheckedPrefixes</c>.</value>
    public IReadOnlyList<string> CheckedPrefixes { get => Secrets.CheckedPrefixesInCode ?? []; set => Secrets.CheckedPrefixesInCode = value; }

    /// <summary>
    /// Gets or sets the maximum number of HTTP and WebSocket requests per second for each caller. Authenticated callers
    /// are counted by identity, and anonymous callers are counted by IP address.
    /// </summary>
    /// <value>The default is 0, which means no limit.</value>
    public int RequestsPerSecondMax { get; set; }

    /// <summary>
    /// Gets or sets the maximum number of concurrent WebSocket connections. A dedicated server also accepts at most
    /// this many other HTTP connections.
    /// </summary>
    /// <value>The default is 10,000.</value>
    public int ConnectionsMax { get; set; } = 10_000;

    /// <summary>Gets or sets the maximum size of a JSON request body, in bytes.</summary>
    /// <value>The default is 64 KiB.</value>
    public int JsonBytesMax { get; set; } = 64 * 1024;

    /// <summary>Gets or sets the maximum number of pending requests on one WebSocket connection.</summary>
    /// <remarks>
    /// The limit applies separately to these categories, so that no category can block another: ordinary requests,
    /// acquire requests that wait, releases, cancellations, lease renewals and keep-alives.
    /// </remarks>
    /// <value>The default is 1,024.</value>
    public int OpenRequestsPerConnectionMax { get; set; } = Limits.OpenRequestsPerConnectionMax;

    /// <summary>
    /// Gets or sets the maximum number of sessions that the server tracks for one WebSocket connection. The server
    /// notifies the client when a tracked session ends.
    /// </summary>
    /// <value>The default is 1,024.</value>
    public int SessionsPerConnectionMax { get; set; } = 1024;

    /// <summary>Gets or sets the maximum number of open watches on one WebSocket connection.</summary>
    /// <value>The default is 1,024.</value>
    public int WatchesPerConnectionMax { get; set; } = Limits.WatchesPerConnectionMax;

    /// <summary>
    /// Gets or sets the size, in bytes, of a WebSocket client's send queue at which the server pauses that client's
    /// watches and defers large responses.
    /// </summary>
    /// <value>The default is 1 MiB.</value>
    public int WatchBytesMax { get; set; } = 1024 * 1024;

    /// <summary>
    /// Gets or sets the maximum number of bytes that the server buffers for sending to one WebSocket client.
    /// </summary>
    /// <remarks>
    /// The server defers large responses while the client's send queue is long. If the deferred responses exceed this
    /// limit, the server postpones further read requests from the client. If the send queue itself exceeds this limit,
    /// the server closes the connection.
    /// </remarks>
    /// <value>The default is 32 MiB.</value>
    public int OutgoingBytesMax { get; set; } = 32 * 1024 * 1024;

    /// <summary>Gets or sets the interval at which the server pings an idle WebSocket client.</summary>
    /// <value>The default is 5 seconds.</value>
    public TimeSpan PingInterval { get; set; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Gets or sets how long a WebSocket client can take to send its first frame, respond to a ping or read a message
    /// before the server closes the connection.
    /// </summary>
    /// <value>The default is 10 seconds.</value>
    public TimeSpan PingTimeout { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>Gets or sets the maximum number of concurrent HTTP event streams on the server.</summary>
    /// <value>The default is 10,000.</value>
    public int StreamsMax { get; set; } = 10_000;

    /// <summary>
    /// Gets or sets the maximum time between two writes to an HTTP event stream. The regular writes let the client and
    /// the server detect a broken connection.
    /// </summary>
    /// <value>The default is 10 seconds.</value>
    public TimeSpan StreamSilenceMax { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// Gets or sets how long the client of an event stream or a large response can stop reading before the server
    /// closes the connection.
    /// </summary>
    /// <value>The default is 10 seconds.</value>
    public TimeSpan StreamWriteTimeout { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>The maximum size of any HTTP request body, in bytes.</summary>
    internal static int MaxBodyBytes => Limits.RequestBytesMax;
}
