using System.Net.WebSockets;
using Coordinator.Client.Connection;
using Coordinator.Contracts;
using Microsoft.Extensions.Logging;

namespace Coordinator.Client;

/// <summary>What a client is told before it starts; checked, and copied, by the client's constructor.</summary>
public sealed class CoordinatorClientOptions
{
    public const string DefaultEndpoint = "http://127.0.0.1:7400";

    /// <summary>Addresses of silos, http or https; any of them leads to the others. Tried in this order.</summary>
    public IList<string> Endpoints { get; init; } = [];

    /// <summary>
    /// How long the cluster keeps this client's locks after it last heard from it: 0.5 s to 1 day. Short: a dead
    /// client's locks are free soon. Long: an outage of that length costs no lock.
    /// </summary>
    public TimeSpan SessionTtl { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// How long a read or a write may take, and how long an acquire may go without reaching the cluster. The wait for a
    /// lock is not counted: it has a limit of its own. When that is over, or for a try, the cluster has a fifth of this time for its
    /// answer, and at least 2 s.
    /// </summary>
    public TimeSpan RequestTimeout { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// Part of the TTL, and a fixed time, by which the client considers its session lost before the cluster ends it:
    /// room for clocks that run at different speeds.
    /// </summary>
    public double DriftMarginRatio { get; set; } = 0.01;

    /// <inheritdoc cref="DriftMarginRatio"/>
    public TimeSpan DriftMargin { get; set; } = TimeSpan.FromMilliseconds(20);

    /// <summary>Shown by the cluster in listings of sessions: at most 1 KiB.</summary>
    public string ClientName { get; set; } = $"{Environment.MachineName}/{Environment.ProcessId}";

    /// <summary>
    /// What sets this instance of an application apart from others, such as "canary"; several are separated by commas. Settings can be released to
    /// the instances with a label first.
    /// </summary>
    public string? Labels { get; set; }

    /// <summary>
    /// The maximum number of open requests in one group, from 1 to 1,024. The same limit applies separately to acquires
    /// that wait at the server. Further acquires wait in the client, and still get a lock that is free.
    /// </summary>
    public int OpenRequestsMax { get; set; } = 1024;

    /// <summary>For acquires that don't say it themselves: see <see cref="AcquireOptions.RefusesDeadlock"/>.</summary>
    public bool RefusesDeadlocks { get; set; }

    public TimeProvider TimeProvider { get; set; } = TimeProvider.System;

    /// <summary>
    /// Called before each connection: certificates, headers, proxy. With a proxy, cookies, credentials, compression or
    /// HTTP/2 the connection needs the thread pool, and a program that blocks all of it can lose its session.
    /// </summary>
    public Action<ClientWebSocketOptions>? ConfigureWebSocket { get; set; }

    /// <summary>
    /// Over https: a PEM file with the authorities whose silos are trusted, in the place of the system's. Read for each
    /// connection anew.
    /// </summary>
    public string? CertificateAuthority { get; set; }

    /// <summary>
    /// Over https: the SHA-256 fingerprint of the one certificate that is trusted, whoever signed it and whatever name is in it.
    /// </summary>
    public string? CertificateFingerprint { get; set; }

    /// <summary>
    /// An access token, which says to the silos who this is. It is sent as it is: use it over https, or on one machine.
    /// </summary>
    public string? Token { get; set; }

    /// <summary>
    /// Called before each connection for the access token, in the place of <see cref="Token"/>: for one that is renewed from time to
    /// time. A connection whose token has ended is replaced, and the session goes on. A token that takes longer than a try to connect
    /// may is for the next one; the call is cancelled when the client ends.
    /// </summary>
    public Func<CancellationToken, Task<string>>? TokenProvider { get; set; }

    /// <summary>
    /// Makes the logger, of category "Coordinator.Client", that is told what happens to connections, sessions and what is
    /// held; event ids 4000 to 4099. Called by the client's own loop: it has to be quick.
    /// </summary>
    public ILoggerFactory? LoggerFactory { get; set; }

    /// <summary>Opens what carries a connection in the place of the network: something that behaves as a WebSocket.</summary>
    internal Func<Uri, CoordinatorClientOptions, CancellationToken, Task<WebSocket>>? OpenSocket { get; set; }

    /// <summary>The cluster is one that this process takes part in, and <see cref="OpenSocket"/> leads to that part.</summary>
    internal bool IsWithinProcess { get; set; }

    /// <summary><see cref="OpenSocket"/> leads over calls of grains, so nobody is reached before the application's Orleans has started.</summary>
    internal bool IsOverGrains { get; set; }

    /// <summary>What the client runs on in the place of this machine, with its <see cref="TimeProvider"/>: a test's.</summary>
    internal IClientPlatform? Platform { get; set; }

    /// <summary>Starts the client's threads in the place of the runtime: a test's.</summary>
    internal Action<Thread>? StartThread { get; set; }

    /// <summary>The client is one session: see <see cref="CoordinatorSession"/>.</summary>
    internal bool IsSingleSession { get; init; }

    internal CoordinatorClientOptions Validated()
    {
        string[] endpoints = Endpoints.Count == 0 ? [DefaultEndpoint] : [.. Endpoints];
        foreach (string endpoint in endpoints)
        {
            if (!ClientEndpoint.IsValid(endpoint))
                throw new ArgumentException($"{nameof(Endpoints)}: \"{endpoint}\" is not an http or https address, such as {DefaultEndpoint}.");
        }
        Require(SessionTtl >= Limits.TtlMin && SessionTtl <= Limits.TtlMax, nameof(SessionTtl), SessionTtl,
            $"from {Limits.TtlMin} to {Limits.TtlMax}");
        Require(RequestTimeout > TimeSpan.Zero && RequestTimeout <= Limits.WaitMax, nameof(RequestTimeout),
            RequestTimeout, $"over 0 and at most {Limits.WaitMax}");
        Require(DriftMarginRatio is >= 0 and < 0.5, nameof(DriftMarginRatio), DriftMarginRatio, "from 0 to under 0.5");
        Require(DriftMargin >= TimeSpan.Zero && DriftMargin <= SessionTtl / 4, nameof(DriftMargin), DriftMargin,
            "from 0 to a quarter of the TTL");
        Require(OpenRequestsMax is >= 1 and <= 1024, nameof(OpenRequestsMax), OpenRequestsMax, "from 1 to 1024");
        CheckTrust();
        if (Token is not null && TokenProvider is not null)
            throw new ArgumentException($"{nameof(Token)} and {nameof(TokenProvider)} exclude each other.");
        if (Token is not null && AccessToken.Problem(Token) is { } tokenProblem)
            throw new ArgumentException($"{nameof(Token)}: {tokenProblem}");
        ArgumentNullException.ThrowIfNull(TimeProvider);
        if (ResourceName.LabelProblem(ClientName) is { } problem)
            throw new ArgumentException($"{nameof(ClientName)}: {problem}");
        if (ResourceName.LabelProblem(Labels) is { } labelProblem)
            throw new ArgumentException($"{nameof(Labels)}: {labelProblem}");
        return Copy(endpoints, SessionTtl, ClientName, IsSingleSession);
    }

    private void CheckTrust()
    {
        if (CertificateAuthority is not null && CertificateFingerprint is not null)
            throw new ArgumentException($"{nameof(CertificateAuthority)} and {nameof(CertificateFingerprint)} exclude each other.");
        if (CertificateFingerprint is { } fingerprint && SiloTrust.ParseFingerprint(fingerprint) is null)
        {
            throw new ArgumentException(
                $"{nameof(CertificateFingerprint)} \"{fingerprint}\" is no SHA-256 fingerprint: it has 64 hexadecimal digits.");
        }
        try
        {
            if (CertificateAuthority is { } file)
                TrustedAuthority.Read(file);
        }
        catch (IOException e)
        {
            throw new ArgumentException($"{nameof(CertificateAuthority)}: {e.Message}", e);
        }
    }

    /// <summary>The same for a session of its own.</summary>
    internal CoordinatorClientOptions ForSession(TimeSpan? ttl, string? metadata)
    {
        TimeSpan sessionTtl = ttl ?? SessionTtl;
        CoordinatorClientOptions options = Copy([.. Endpoints], sessionTtl, metadata ?? ClientName, isSingleSession: true);
        // The margin was chosen for another time to live.
        if (options.DriftMargin > sessionTtl / 4)
            options.DriftMargin = sessionTtl / 4;
        return options.Validated();
    }

    private CoordinatorClientOptions Copy(string[] endpoints, TimeSpan sessionTtl, string clientName, bool isSingleSession) =>
        new()
        {
            Endpoints = endpoints,
            SessionTtl = sessionTtl,
            RequestTimeout = RequestTimeout,
            DriftMarginRatio = DriftMarginRatio,
            DriftMargin = DriftMargin,
            ClientName = clientName,
            Labels = Labels,
            OpenRequestsMax = OpenRequestsMax,
            RefusesDeadlocks = RefusesDeadlocks,
            TimeProvider = TimeProvider,
            ConfigureWebSocket = ConfigureWebSocket,
            CertificateAuthority = CertificateAuthority,
            CertificateFingerprint = CertificateFingerprint,
            Token = Token,
            TokenProvider = TokenProvider,
            LoggerFactory = LoggerFactory,
            OpenSocket = OpenSocket,
            IsWithinProcess = IsWithinProcess,
            IsOverGrains = IsOverGrains,
            Platform = Platform,
            StartThread = StartThread,
            IsSingleSession = isSingleSession,
        };

    private static void Require(bool holds, string option, object value, string range)
    {
        if (!holds)
            throw new ArgumentOutOfRangeException(option, value, $"{option} has to be {range}.");
    }
}
