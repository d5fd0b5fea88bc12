namespace Coordinator.Benchmarks;

/// <summary>Servers of which one leads, whose processes can be hurt.</summary>
internal interface IFailoverCluster : IAsyncDisposable
{
    Task<int> LeaderAsync(CancellationToken cancellationToken = default);

    int PidOf(int server);

    /// <summary>Until it is ready again, on what it has stored; it may have ended before.</summary>
    Task RestartAsync(int server);
}
