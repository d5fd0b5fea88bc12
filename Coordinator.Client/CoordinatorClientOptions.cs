using System.Net.WebSockets;
using Coordinator.Client.Connection;
using Coordinator.Client.Connection.Transports;
using Coordinator.Client.Machine.Connection;
using Coordinator.Client.Secrets;
using Coordinator.Contracts;
using Coordinator.Transport.Channels;
using Coordinator.Transport.Network;
using Microsoft.Extensions.Logging;

namespace Coordinator.Client;

/// <summary>
/// Options for a <see cref="CoordinatorClient"/>. The client's constructor validates and copies them.
/// </summary>
public sealed class CoordinatorClientOptions
{
    /// <summary>The address that the client uses if <see cref="Endpoints"/> is empty.</summary>
    public const string DefaultEndpoint = "http://127.0.0.1:7400";

    /// <summary>Gets the HTTP or HTTPS addresses of the servers, in the order in which they are tried.</summary>
    /// <value>The default is an empty list, which uses <see cref="DefaultEndpoint"/>.</value>
    /// <remarks>The client can reach the whole cluster through any one server.</remarks>
    public IList<string> Endpoints { get; init; } = [];

    /// <summary>Gets or sets how long the cluster retains the client's locks after the last keep-alive.</summary>
    /// <value>From 0.5 seconds to one day. The default is 10 seconds.</value>
    /// <remarks>
    /// A short TTL frees the locks of a failed client sooner. A long TTL lets locks survive longer outages.
    /// </remarks>
    public TimeSpan SessionTtl { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// Gets or sets how long the client keeps a lost lock, permit, leadership or renewed lease in the cluster while its
    /// handle is not disposed.
    /// </summary>
    /// <value>From zero to one day. The default is 5 minutes.</value>
    /// <remarks>
    /// After an outage that outlasts <see cref="SessionTtl"/>, the next holder waits until the canceled work has
    /// stopped and disposed its handle. This limit frees the grant if the work hangs. It is measured from the loss and
    /// includes the rest of the outage. Zero releases a lost grant immediately.
    /// </remarks>
    public TimeSpan MaxWindDown { get; set; } = TimeSpan.FromMinutes(5);

    /// <summary>
    /// Gets or sets a value indicating whether the client's sessions can expire as soon as this process exits, instead
    /// of after <see cref="SessionTtl"/>.
    /// </summary>
    /// <value>The default is <see langword="true"/>.</value>
    /// <remarks>
    /// Only a server that runs as the same user on the same Linux machine or in the same pod detects the exit. Set this
    /// option to <see langword="false"/> if work under a lock can outlive the process, for example in a child process.
    /// The option does not affect leases or sessions from <see cref="CoordinatorSessions.CreateAsync"/>.
    /// </remarks>
    public bool ExpiresSessionsOnExit { get; set; } = true;

    /// <summary>
    /// Gets or sets the timeout for a read or write. This timeout also limits how long an acquire request keeps trying
    /// while the cluster is unreachable.
    /// </summary>
    /// <value>A positive time of at most one day. The default is 10 seconds.</value>
    /// <remarks>
    /// The wait for a lock has its own limit and does not count toward this timeout. After that wait ends, the cluster
    /// has one fifth of this timeout to respond, with a minimum of 2 seconds. The same response time applies to an
    /// acquire request that does not wait.
    /// </remarks>
    public TimeSpan RequestTimeout { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// Gets or sets a safety margin, as a fraction of <see cref="SessionTtl"/>. The client subtracts the margin from
    /// the TTL, so that it treats a session as lost before the cluster expires the session.
    /// </summary>
    /// <value>At least 0 and less than 0.5. The default is 0.01.</value>
    /// <remarks>
    /// The margin allows for clocks that run at different speeds. <see cref="DriftMargin"/> is added to this margin.
    /// </remarks>
    public double DriftMarginRatio { get; set; } = 0.01;

    /// <summary>
    /// Gets or sets a fixed safety margin. The client subtracts the margin from the session TTL, so that it treats a
    /// session as lost before the cluster expires the session.
    /// </summary>
    /// <value>From zero to a quarter of <see cref="SessionTtl"/>. The default is 20 milliseconds.</value>
    /// <remarks>This time is added to the margin from <see cref="DriftMarginRatio"/>.</remarks>
    public TimeSpan DriftMargin { get; set; } = TimeSpan.FromMilliseconds(20);

    /// <summary>Gets or sets the name that identifies the client in session listings.</summary>
    /// <value>At most 1 KiB of text. The default is the machine name and the process ID.</value>
    public string ClientName { get; set; } = $"{Environment.MachineName}/{Environment.ProcessId}";

    /// <summary>
    /// Gets or sets comma-separated labels, such as <c>canary</c>, that distinguish this instance of an application
    /// from others.
    /// </summary>
    /// <value>The default is <see langword="null"/>.</value>
    /// <remarks>
    /// New settings can be rolled out to the instances with a specific label before they reach all instances.
    /// </remarks>
    public string? Labels { get; set; }

    /// <summary>
    /// Gets or sets the maximum number of requests that the client can have in progress for one Raft group.
    /// </summary>
    /// <value>From 1 to 1,024. The default is 1,024.</value>
    /// <remarks>
    /// Acquire requests that wait at the server are counted separately, with the same limit. Acquire requests beyond
    /// that limit wait in the client. Such a request still succeeds if the requested lock is free. Releases, lease
    /// renewals, and updates and checks of a held lock are not counted. Each <see cref="CoordinatorSession"/> has its
    /// own counts, but shares at most 1,024 waits with the other sessions on its connection.
    /// </remarks>
    public int MaxOpenRequests { get; set; } = 1024;

    /// <summary>
    /// Gets or sets a value indicating whether an acquire request is rejected if waiting would cause a deadlock. This
    /// setting applies to requests that do not set <see cref="AcquireOptions.RejectDeadlock"/>.
    /// </summary>
    /// <value>The default is <see langword="false"/>.</value>
    public bool RejectDeadlocks { get; set; }

    /// <summary>Gets or sets the time provider for deadlines and timers, which tests can replace.</summary>
    /// <value>The default is the system time provider.</value>
    public TimeProvider TimeProvider { get; set; } = TimeProvider.System;

    /// <summary>
    /// Gets or sets a callback that configures the WebSocket before each connection, for example with certificates,
    /// headers or a proxy.
    /// </summary>
    /// <remarks>
    /// With a proxy, cookies, credentials, compression or HTTP/2, the connection depends on the thread pool. An
    /// application that starves the thread pool can then lose its session.
    /// </remarks>
    public Action<ClientWebSocketOptions>? ConfigureWebSocket { get; set; }

    /// <summary>
    /// Gets or sets the path of a PEM file with the certificate authorities to trust for HTTPS connections.
    /// </summary>
    /// <value>The default is <see langword="null"/>, which uses the system trust store.</value>
    /// <remarks>
    /// The file replaces the system trust store and is read again for each connection. This option cannot be combined
    /// with <see cref="CertificateFingerprint"/>.
    /// </remarks>
    public string? CertificateAuthority { get; set; }

    /// <summary>
    /// Gets or sets the SHA-256 fingerprint of the only server certificate to trust for HTTPS connections.
    /// </summary>
    /// <value>64 hexadecimal digits, optionally with separators. The default is <see langword="null"/>.</value>
    /// <remarks>
    /// The issuer and the host name of the certificate are not checked. This option cannot be combined with
    /// <see cref="CertificateAuthority"/>.
    /// </remarks>
    public string? CertificateFingerprint { get; set; }

    /// <summary>Gets or sets the access token that authenticates the client.</summary>
    /// <value>The default is <see langword="null"/>.</value>
    /// <remarks>
    /// The client does not encrypt the token, so use HTTPS unless the server is on the same machine. This option cannot
    /// be combined with <see cref="TokenProvider"/>.
    /// </remarks>
    public string? Token { get; set; }

    /// <summary>
    /// Gets or sets a function that supplies the access token before each connection. Use this option instead of
    /// <see cref="Token"/> if your tokens are renewed.
    /// </summary>
    /// <remarks>
    /// When a token expires, the client replaces the connection and the session continues. If a connection attempt
    /// times out before the function returns, the next attempt uses the function's result. A running call to the
    /// function is canceled when the client is disposed.
    /// </remarks>
    public Func<CancellationToken, Task<string>>? TokenProvider { get; set; }

    /// <summary>Gets or sets the factory for the client's logger.</summary>
    /// <value>The default is <see langword="null"/>, which disables logging.</value>
    /// <remarks>
    /// The client logs connection, session and lock events in the category <c>Coordinator.Client</c> with event IDs
    /// 4000 to 4099. It calls the logger on its own loop, so the logger must not block.
    /// </remarks>
    public ILoggerFactory? LoggerFactory { get; set; }

    /// <summary>Opens a channel that replaces the network connection.</summary>
    internal Func<Uri, CoordinatorClientOptions, CancellationToken, Task<IMessageChannel>>? OpenSocket { get; set; }

    /// <summary>
    /// Opens a stream to another instance, or returns null if <see cref="OpenSocket"/> serves the endpoint. The
    /// delegate receives the limit and the callback of <see cref="BlockingSocketStream"/>.
    /// </summary>
    internal Func<Uri, TimeSpan, Action, CancellationToken, IMessageSocket?>? OpenRoute { get; set; }

    /// <summary>
    /// Whether this process is a member of the cluster and <see cref="OpenSocket"/> connects to the local server.
    /// </summary>
    internal bool IsWithinProcess { get; set; }

    /// <summary>The state of the server in this process, or <see langword="null"/> if it is not known.</summary>
    internal ILocalServer? LocalServer { get; set; }

    /// <summary>
    /// Whether <see cref="OpenSocket"/> connects through Orleans grain calls. If so, the cluster is unreachable until
    /// the application has started its Orleans client or silo.
    /// </summary>
    internal bool IsOverGrains { get; set; }

    /// <summary>How long disposal tries to close the sessions, or null for the default.</summary>
    internal TimeSpan? ShutdownTimeout { get; set; }

    /// <summary>
    /// The simulated environment in which a test runs the client, or <see langword="null"/> in production. A test that
    /// sets this property also sets <see cref="TimeProvider"/>.
    /// </summary>
    internal ISimulatedClientPlatform? Platform { get; set; }

    /// <summary>A test hook that replaces how the client's threads are started.</summary>
    internal Action<Thread>? StartThread { get; set; }

    internal CoordinatorClientOptions Validated()
    {
        string[] endpoints = Endpoints.Count == 0 ? [DefaultEndpoint] : [.. Endpoints];
        foreach (string endpoint in endpoints)
        {
            if (!ServerEndpointParser.IsValid(endpoint))
            {
                throw new ArgumentException(
                    $"{nameof(Endpoints)}: {SecretSettingDetector.Quote(endpoint)} is not a valid http or https address. "
                    + $"Use an address such as {DefaultEndpoint}.");
            }
        }
        Require(SessionTtl >= Limits.TtlMin && SessionTtl <= Limits.TtlMax, nameof(SessionTtl), DurationFormat.Of(SessionTtl),
            $"from {DurationFormat.Of(Limits.TtlMin)} to {DurationFormat.Of(Limits.TtlMax)}");
        Require(RequestTimeout > TimeSpan.Zero && RequestTimeout <= Limits.WaitMax, nameof(RequestTimeout),
            DurationFormat.Of(RequestTimeout), $"greater than 0 and at most {DurationFormat.Of(Limits.WaitMax)}");
        Require(MaxWindDown >= TimeSpan.Zero && MaxWindDown <= Limits.WaitMax, nameof(MaxWindDown), DurationFormat.Of(MaxWindDown),
            $"from 0 to {DurationFormat.Of(Limits.WaitMax)}");
        Require(DriftMarginRatio is >= 0 and < 0.5, nameof(DriftMarginRatio), DriftMarginRatio, "at least 0 and less than 0.5");
        Require(DriftMargin >= TimeSpan.Zero && DriftMargin <= SessionTtl / 4, nameof(DriftMargin), DurationFormat.Of(DriftMargin),
            "from 0 to a quarter of SessionTtl");
        Require(MaxOpenRequests is >= 1 and <= 1024, nameof(MaxOpenRequests), MaxOpenRequests, "from 1 to 1024");
        CheckTrust();
        if (Token is not null && TokenProvider is not null)
            throw new ArgumentException($"{nameof(Token)} and {nameof(TokenProvider)} cannot both be set.");
        if (Token is not null && AccessTokenResolver.Problem(Token) is { } tokenProblem)
            throw new ArgumentException($"{nameof(Token)}: {tokenProblem}");
        ArgumentNullException.ThrowIfNull(TimeProvider);
        if (ResourceName.LabelProblem(ClientName) is { } problem)
            throw new ArgumentException($"{nameof(ClientName)}: {problem}");
        if (ResourceName.LabelProblem(Labels) is { } labelProblem)
            throw new ArgumentException($"{nameof(Labels)}: {labelProblem}");
        return Copy(endpoints, SessionTtl, ClientName);
    }

    private void CheckTrust()
    {
        if (CertificateAuthority is not null && CertificateFingerprint is not null)
            throw new ArgumentException($"{nameof(CertificateAuthority)} and {nameof(CertificateFingerprint)} cannot both be set.");
        if (CertificateFingerprint is { } fingerprint && ServerCertificateValidator.ParseFingerprint(fingerprint) is null)
        {
            throw new ArgumentException(
                $"{nameof(CertificateFingerprint)} \"{fingerprint}\" is not a valid SHA-256 fingerprint. It must have 64 hexadecimal digits.");
        }
        try
        {
            if (CertificateAuthority is { } file)
                CertificateChainValidator.Read(file);
        }
        catch (IOException e)
        {
            throw new ArgumentException($"{nameof(CertificateAuthority)}: {e.Message}", e);
        }
    }

    /// <summary>Creates a copy of these options for a session that the user creates explicitly.</summary>
    internal CoordinatorClientOptions ForSession(TimeSpan? ttl, string? metadata) =>
        Copy([.. Endpoints], ttl ?? SessionTtl, metadata ?? ClientName).Validated();

    /// <summary>Creates a copy of these options that differs only in the TTL, which the caller has validated.</summary>
    internal CoordinatorClientOptions WithSessionTtl(TimeSpan ttl) => Copy([.. Endpoints], ttl, ClientName);

    /// <summary>Creates a copy with the servers, transport and credentials of another client.</summary>
    internal CoordinatorClientOptions WithConnectionOf(CoordinatorClientOptions other)
    {
        CoordinatorClientOptions copy = Copy([.. other.Endpoints], SessionTtl, ClientName);
        (copy.Token, copy.TokenProvider, copy.ConfigureWebSocket) = (other.Token, other.TokenProvider, other.ConfigureWebSocket);
        (copy.CertificateAuthority, copy.CertificateFingerprint) = (other.CertificateAuthority, other.CertificateFingerprint);
        (copy.OpenSocket, copy.OpenRoute) = (other.OpenSocket, other.OpenRoute);
        (copy.IsWithinProcess, copy.LocalServer) = (other.IsWithinProcess, other.LocalServer);
        if (other.Platform is not null)
            (copy.Platform, copy.TimeProvider, copy.StartThread) = (other.Platform, other.TimeProvider, other.StartThread);
        return copy;
    }

    private CoordinatorClientOptions Copy(string[] endpoints, TimeSpan sessionTtl, string clientName) =>
        new()
        {
            Endpoints = endpoints,
            SessionTtl = sessionTtl,
            MaxWindDown = MaxWindDown,
            ExpiresSessionsOnExit = ExpiresSessionsOnExit,
            RequestTimeout = RequestTimeout,
            DriftMarginRatio = DriftMarginRatio,
            // The margin was chosen for the client's own TTL, and can be too large for a shorter one.
            DriftMargin = DriftMargin <= sessionTtl / 4 ? DriftMargin : sessionTtl / 4,
            ClientName = clientName,
            Labels = Labels,
            MaxOpenRequests = MaxOpenRequests,
            RejectDeadlocks = RejectDeadlocks,
            TimeProvider = TimeProvider,
            ConfigureWebSocket = ConfigureWebSocket,
            CertificateAuthority = CertificateAuthority,
            CertificateFingerprint = CertificateFingerprint,
            Token = Token,
            TokenProvider = TokenProvider,
            LoggerFactory = LoggerFactory,
            OpenSocket = OpenSocket,
            OpenRoute = OpenRoute,
            IsWithinProcess = IsWithinProcess,
            LocalServer = LocalServer,
            IsOverGrains = IsOverGrains,
            ShutdownTimeout = ShutdownTimeout,
            Platform = Platform,
            StartThread = StartThread,
        };

    private static void Require(bool holds, string option, object value, string range)
    {
        if (!holds)
            throw new ArgumentOutOfRangeException(option, value, $"{option} must be {range}.");
    }
}
