using Coordinator.Hosting;

namespace Coordinator.Tests.Integrations.Hosting;

/// <summary>The tenant table of a test, as one application instance sees it.</summary>
internal sealed class Tenants(params string[] names)
{
    private int _calls;

    public string[] Names { get; set; } = names;

    /// <summary>Replaces the query, for example with one that fails.</summary>
    public Func<CancellationToken, Task<IReadOnlyCollection<string>>>? Query { get; set; }

    public int Calls => _calls;

    public Task<IReadOnlyCollection<string>> ReadAsync(CancellationToken cancellationToken)
    {
        Interlocked.Increment(ref _calls);
        return Query?.Invoke(cancellationToken) ?? Task.FromResult<IReadOnlyCollection<string>>(Names);
    }
}

internal sealed class TenantSource(Tenants tenants) : IPartitionSource
{
    public Task<IReadOnlyCollection<string>> GetPartitionsAsync(CancellationToken cancellationToken) => tenants.ReadAsync(cancellationToken);
}
