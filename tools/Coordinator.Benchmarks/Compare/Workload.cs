namespace Coordinator.Benchmarks.Compare;

/// <summary>A benchmark that is ready to run on one measured system, with its connections and data in place.</summary>
/// <param name="operation">The measured operation, which receives the index of the calling worker.</param>
/// <param name="resources">The resources to dispose afterward, in reverse order.</param>
internal sealed class Workload(Func<int, Task> operation, IEnumerable<IAsyncDisposable> resources) : IAsyncDisposable
{
    private readonly IAsyncDisposable[] _resources = [.. resources];

    public Task RunOnceAsync(int loop) => operation(loop);

    public async ValueTask DisposeAsync()
    {
        foreach (IAsyncDisposable resource in _resources.Reverse())
            await resource.DisposeAsync();
    }
}
