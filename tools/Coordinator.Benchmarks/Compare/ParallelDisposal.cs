namespace Coordinator.Benchmarks.Compare;

/// <summary>Disposes many objects concurrently.</summary>
internal sealed class ParallelDisposal(IEnumerable<IAsyncDisposable> parts) : IAsyncDisposable
{
    public async ValueTask DisposeAsync() => await Task.WhenAll(parts.Select(part => part.DisposeAsync().AsTask()));
}
