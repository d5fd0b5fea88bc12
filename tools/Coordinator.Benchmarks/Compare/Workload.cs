namespace Coordinator.Benchmarks.Compare;

/// <summary>A row made ready on one of the rivals: connected, and with what it needs in place.</summary>
/// <param name="operation">What is measured; told which of the row's loops does it.</param>
/// <param name="resources">Let go of afterwards, the last first.</param>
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
