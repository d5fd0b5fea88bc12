using System.Security.Cryptography;
using Coordinator.Silo.Links;
using Google.Protobuf;

namespace Coordinator.Server.Links;

/// <summary>The state that all links of one silo share.</summary>
internal sealed class LinkContext(LinkOptions options, LinkHandlers handlers, TimeProvider time, ILogger log)
{
    private volatile ByteString _clusterId = ByteString.Empty;
    private volatile LinkOptions _options = options;

    /// <summary>
    /// A random id for this process. A caller with a known silo id and another process id is either that silo after a
    /// restart or a second process that claims its id.
    /// </summary>
    public ByteString Process { get; } = ByteString.CopyFrom(RandomNumberGenerator.GetBytes(LinkLimits.ProcessBytes));

    /// <summary>The current options. Only the secrets change, and each handshake uses the current secrets.</summary>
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
    /// Separate from <see cref="LogLimiter"/>, so that rejected callers cannot suppress the message that this silo
    /// itself was rejected.
    /// </summary>
    public LogRateLimiter RefusedCallerLogLimiter { get; } = new(options.RefusalLogInterval, time);

    /// <summary>The cluster id, which is empty until the cluster has been bootstrapped.</summary>
    public ByteString ClusterId
    {
        get => _clusterId;
        set => _clusterId = value;
    }
}
