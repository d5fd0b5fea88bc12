using System.Collections.Concurrent;
using Coordinator.Client;
using Coordinator.Simulation.Work;

namespace Coordinator.Tests.Guarantees.Work;

/// <summary>Reports the work of real clients to the simulator's <see cref="WorkJudge"/>.</summary>
internal sealed class JudgedWork : IDisposable
{
    private readonly ConcurrentQueue<PermittedOverlap> _exceptions = [];
    private readonly HealthyHolderAssert _holders;
    private readonly WorkJudge _judge;

    /// <inheritdoc cref="HealthyHolderAssert(TimeSpan?, TimeSpan?)"/>
    public JudgedWork(TimeSpan? ttl = null, TimeSpan? interruption = null) =>
        (_holders, _judge) = (new HealthyHolderAssert(ttl, interruption), new WorkJudge(_exceptions.Enqueue));

    /// <summary>The exception of each overlap that was permitted.</summary>
    public IEnumerable<PermittedOverlap> Exceptions => _exceptions;

    /// <summary>Acquires a resource, and asserts that the work under it can begin.</summary>
    /// <param name="findException">Returns the failure that the test has injected into this holder, if any.</param>
    public async Task<Running> BeginAsync(string holder, CoordinatorClient client, ContestedResource resource, Func<PermittedOverlap?>? findException = null)
    {
        ContestedResource.Grant grant = await resource.AcquireAsync(client);
        ProtectedWork work = new(holder, resource.Kind, resource.Name, grant.Token) { FindException = findException ?? (() => null) };
        string? overlap = _judge.Begin(work);
        _holders.Kept(overlap is null, $"The {overlap}.");
        return new Running(grant, work);
    }

    public async Task EndAsync(Running running)
    {
        _judge.End(running.Work);
        await running.Grant.Handle.DisposeAsync();
    }

    /// <summary>Waits for a resource as the rival of its holder, and works under it for a moment.</summary>
    public async Task SucceedAsync(CoordinatorClient rival, ContestedResource resource) => await EndAsync(await BeginAsync("rival", rival, resource));

    public void Dispose() => _holders.Dispose();

    public sealed record Running(ContestedResource.Grant Grant, ProtectedWork Work);
}
