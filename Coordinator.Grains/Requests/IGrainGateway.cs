using Coordinator.Contracts;

namespace Coordinator.Grains;

/// <summary>The server's checked gateway, with the identity that all grain callers share.</summary>
internal interface IGrainGateway
{
    int Groups { get; }

    /// <summary>Canceled when the silo begins to stop. Waits must then end, because the silo waits for them.</summary>
    CancellationToken Stopping { get; }

    /// <summary>Returns the reason why this silo does not serve a group normally, or null.</summary>
    string? NoticeOf(int group);

    Task<CommandAnswer> ExecuteAsync(int group, Command command, CancellationToken cancellationToken);

    Task<QueryAnswer> QueryAsync(int group, Query query, CancellationToken cancellationToken);

    Task<KeepAliveAnswer> KeepAliveAsync(int group, long sessionId, CancellationToken cancellationToken);

    IAsyncEnumerable<WatchPage> WatchAsync(Watch watch, CancellationToken cancellationToken);
}
