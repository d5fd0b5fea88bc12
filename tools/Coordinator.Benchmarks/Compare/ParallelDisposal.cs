namespace Coordinator.Benchmarks.Compare;

/// <summary>Many small things that are let go of at the same time.</summary>
internal sealed class ParallelDisposal(IEnumerable<IAsyncDisposable> parts) : IAsyncDisposable
{
    public async ValueTask DisposeAsync() => await Task.WhenAll(parts.Select(part => part.DisposeAsync().AsTask()));
}
