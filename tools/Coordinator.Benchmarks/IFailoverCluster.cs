namespace Coordinator.Benchmarks;

/// <summary>A cluster with a leader, whose server processes can be killed or paused.</summary>
internal interface IFailoverCluster : IAsyncDisposable
{
    Task<int> LeaderAsync(CancellationToken cancellationToken = default);

    int PidOf(int server);

    /// <summary>
    /// Restarts a server with its stored data and waits until it is ready. The server may already have exited.
    /// </summary>
    Task RestartAsync(int server);
}
