using System.Security.Cryptography;
using Google.Protobuf;

namespace Coordinator.Silo.Links;

/// <summary>What all links of one silo share.</summary>
internal sealed class LinkContext(LinkOptions options, LinkHandlers handlers, TimeProvider time, ILogger log)
{
    private volatile ByteString _clusterId = ByteString.Empty;
    private volatile LinkOptions _options = options;

    /// <summary>
    /// Random, and new for each process. A caller with the same silo id and another process id is the silo after a
    /// restart, or a second process that claims its id.
    /// </summary>
    public ByteString Process { get; } = ByteString.CopyFrom(RandomNumberGenerator.GetBytes(LinkLimits.ProcessBytes));

    /// <summary>Only the secrets ever change: each handshake proves the present ones.</summary>
    public LinkOptions Options
    {
        get => _options;
        set => _options = value;
    }

    public LinkHandlers Handlers => handlers;

    public TimeProvider Time => time;

    public ILogger Log => log;

    public LogRateLimiter LogLimiter { get; } = new(options.RefusalLogInterval, time);

    /// <summary>
    /// Apart from <see cref="LogLimiter"/>: callers that this silo refuses must not hide that it is refused itself.
    /// </summary>
    public LogRateLimiter RefusedCallerLogLimiter { get; } = new(options.RefusalLogInterval, time);

    /// <summary>Empty until the cluster has been bootstrapped.</summary>
    public ByteString ClusterId
    {
        get => _clusterId;
        set => _clusterId = value;
    }
}
