using System.Collections.Concurrent;
using Coordinator.GrainApi;
using Coordinator.Tests.Postgres;
using Orleans;

namespace Coordinator.Tests.Orleans;

/// <summary>Tests the API grains while silos stop.</summary>
[Trait("Category", "Slow")]
public sealed class GrainApiDeploymentTests(PostgresServer server) : SiloScenario(server)
{
    private static readonly TimeSpan Long = TimeSpan.FromHours(1);

    protected override int Silos => 0;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_stopping_silo_ends_its_waits_and_completes_the_releases_of_its_grains(bool isLast)
    {
        string name = $"held/{isLast}";
        TestSilo stopping = await StartAsync(Options());
        await ReadyAsync();
        await stopping.Grains.GetGrain<IReleasingGrain>(name).HoldAsync();
        TestSilo? next = isLast ? null : await StartAsync(Options());
        await ReadyAsync();
        ILockGrain busy = stopping.Grains.GetGrain<ILockGrain>("busy");
        LockGrant grant = (await busy.TryAcquireAsync(Long))!;
        Task[] waits = [busy.TryAcquireAsync(Long, Long), busy.TryAcquireAsync(new LockRequest(Long, Long))];
        await UntilAsync(async () => (await busy.DescribeAsync(default)).Waiters == 2, "both requests wait");

        await StopAsync(stopping);

        foreach (Task wait in waits)
            await Assert.ThrowsAsync<CoordinatorGrainException>(() => wait.WaitAsync(WaitTimeout));
        await ReleasingGrain.Releases[name];
        next ??= await StartAsync(Options());
        Assert.NotNull(await next.Grains.GetGrain<ILockGrain>(name).TryAcquireAsync(Long));
        Assert.NotNull(await next.Grains.GetGrain<ILeaseGrain>(name).TryAcquireAsync(Long));
        busy = next.Grains.GetGrain<ILockGrain>("busy");
        await busy.ReleaseAsync(grant, default);
        Assert.NotNull(await busy.TryAcquireAsync(Long, WaitTimeout));
    }
}

/// <summary>A grain that holds a lock and a lease until it is deactivated.</summary>
public interface IReleasingGrain : IGrainWithStringKey
{
    [ResponseTimeout("00:01:00")]
    Task HoldAsync();
}

public sealed class ReleasingGrain : Grain, IReleasingGrain
{
    private LockGrant _lock = null!;
    private LeaseGrant _lease = null!;

    internal static ConcurrentDictionary<string, Task> Releases { get; } = [];

    private string Name => this.GetPrimaryKeyString();

    public async Task HoldAsync()
    {
        _lock = (await GrainFactory.GetGrain<ILockGrain>(Name).TryAcquireAsync(TimeSpan.FromHours(1)))!;
        _lease = (await GrainFactory.GetGrain<ILeaseGrain>(Name).TryAcquireAsync(TimeSpan.FromHours(1)))!;
    }

    public override Task OnDeactivateAsync(DeactivationReason reason, CancellationToken cancellationToken) => Releases[Name] = Task.WhenAll(
        GrainFactory.GetGrain<ILockGrain>(Name).ReleaseAsync(_lock, cancellationToken),
        GrainFactory.GetGrain<ILeaseGrain>(Name).ReleaseAsync(_lease, cancellationToken));
}
