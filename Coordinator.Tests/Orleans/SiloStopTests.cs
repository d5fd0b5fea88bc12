using System.Collections.Concurrent;
using Coordinator.Client.Orleans;
using Coordinator.GrainApi;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.Hosting;
using Orleans;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Placement;
using Orleans.Runtime;

namespace Coordinator.Tests.Orleans;

/// <summary>Tests that Coordinator serves the grains of stopping silos until they have deactivated.</summary>
[Trait("Category", "Slow")]
public sealed class SiloStopTests(PostgresServer server) : SiloScenario(server)
{
    private readonly List<string> _names = [];

    protected override int Silos => 0;

    [Theory]
    [InlineData(1, false)]
    [InlineData(3, true)]
    public async Task Silos_that_stop_together_serve_their_grains(int count, bool usesHostingPackage)
    {
        UsesHostingPackage = usesHostingPackage;
        TestSilo[] silos = await StartBalancedAsync(count);
        SlowDeactivation[] grains = await Task.WhenAll(silos.Select(HoldAsync));

        Task stopped = Task.WhenAll(silos.Select(StopAsync));
        await Task.WhenAll(grains.Select(grain => grain.Started.Task)).WaitAsync(WaitTimeout);
        foreach (SlowDeactivation grain in grains)
            await grain.FinishAsync().WaitAsync(WaitTimeout);
        await stopped.WaitAsync(WaitTimeout);

        await AssertReleasedAsync(await StartAsync(Options()));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_grain_is_served_after_the_silo_that_took_over_its_peers_stops_too(bool successorTimesOut)
    {
        TestSilo[] silos = await StartBalancedAsync(2);
        SlowDeactivation grain = await HoldAsync(silos[0]);
        Task first = StopAsync(silos[0]);
        await UntilAsync(() => Task.FromResult(silos[1].Group.Peers.Count == 3 && silos[1].Groups.IsReady), "the second silo runs all peers");

        using CancellationTokenSource shutdownTimeout = new();
        Task second = silos[1].Get<global::Orleans.Runtime.Silo>().StopAsync(shutdownTimeout.Token);
        await UntilAsync(() => Task.FromResult(silos[0].Get<ISiloStatusOracle>().GetActiveSilos().Length == 0), "no silo is active");
        if (successorTimesOut)
        {
            await shutdownTimeout.CancelAsync();
            await second.WaitAsync(WaitTimeout);
            await StopAsync(silos[1]);
        }
        await grain.FinishAsync().WaitAsync(WaitTimeout);
        await Task.WhenAll(first, second).WaitAsync(WaitTimeout);

        await AssertReleasedAsync(await StartAsync(Options()));
    }

    [Fact]
    public async Task A_new_silo_takes_over_the_peers_of_a_stopping_silo()
    {
        UsesHostingPackage = true;
        TestSilo old = (await StartBalancedAsync(1))[0];
        SlowDeactivation grain = await HoldAsync(old);
        Task stopped = StopAsync(old);
        await grain.Started.Task.WaitAsync(WaitTimeout);

        TestSilo next = await StartAsync(Options());
        await UntilAsync(() => Task.FromResult(next.Group.Peers.Count == 3 && old.Group.Peers.Count == 0), "the peers have moved");
        await grain.FinishAsync().WaitAsync(WaitTimeout);
        await stopped.WaitAsync(WaitTimeout);

        await AssertReleasedAsync(next);
    }

    [Fact]
    public async Task A_stopping_silo_does_not_wait_for_another_while_a_third_keeps_running()
    {
        TestSilo[] silos = await StartBalancedAsync(3);
        SlowDeactivation grain = await HoldAsync(silos[0]);

        Task slow = StopAsync(silos[0]);
        await StopAsync(silos[1]).WaitAsync(WaitTimeout);
        await grain.FinishAsync().WaitAsync(WaitTimeout);
        await slow.WaitAsync(WaitTimeout);

        await AssertReleasedAsync(silos[2]);
    }

    // No timeout may end a stop or free a lock in place of the code under test.
    protected override void Configure(ISiloBuilder silo) => UseLongClientTimeouts(silo
        .Configure<HostOptions>(options => options.ShutdownTimeout = 2 * WaitTimeout)
        .Configure<GrainCollectionOptions>(options => options.DeactivationTimeout = 2 * WaitTimeout));

    private async Task<TestSilo[]> StartBalancedAsync(int count)
    {
        while (Running.Count < count)
            await StartAsync(Options());
        await UntilAsync(() => Task.FromResult(Running.All(silo => silo.Group is { Peers.Count: > 0, AllRun: true })), "each silo runs a peer");
        return [.. Running];
    }

    private async Task<SlowDeactivation> HoldAsync(TestSilo silo)
    {
        string name = Guid.NewGuid().ToString();
        _names.Add(name);
        SlowDeactivation deactivation = SlowlyDeactivatingGrain.Deactivations[name] = new();
        Assert.Equal(silo.Address, await silo.Grains.GetGrain<ISlowlyDeactivatingGrain>(name).HoldAsync());
        return deactivation;
    }

    private async Task AssertReleasedAsync(TestSilo silo)
    {
        foreach (string name in _names)
        {
            Assert.Empty((await silo.Grains.GetGrain<ILockGrain>(name).DescribeAsync(default)).Holders);
            Assert.Empty((await silo.Grains.GetGrain<ILeaseGrain>(name).DescribeAsync(default)).Holders);
            Assert.Empty((await silo.Grains.GetGrain<ILockGrain>($"{name}/fence").DescribeAsync(default)).Holders);
        }
    }
}

/// <summary>A fenced grain that uses each kind of grant during its deactivation, when the test lets it.</summary>
public interface ISlowlyDeactivatingGrain : IGrainWithStringKey
{
    [ResponseTimeout("00:01:00")]
    Task<SiloAddress> HoldAsync();
}

[PreferLocalPlacement]
public sealed class SlowlyDeactivatingGrain : FencedGrain<long>, ISlowlyDeactivatingGrain
{
    private LockGrant _lock = null!;
    private LeaseGrant _lease = null!;

    internal static ConcurrentDictionary<string, SlowDeactivation> Deactivations { get; } = [];

    protected override string FenceName => $"{Name}/fence";

    private string Name => this.GetPrimaryKeyString();

    public async Task<SiloAddress> HoldAsync()
    {
        _lock = (await GrainFactory.GetGrain<ILockGrain>(Name).TryAcquireAsync(TimeSpan.FromHours(1)))!;
        _lease = (await GrainFactory.GetGrain<ILeaseGrain>(Name).TryAcquireAsync(TimeSpan.FromHours(1)))!;
        return GrainContext.Address.SiloAddress!;
    }

    public override Task OnDeactivateAsync(DeactivationReason reason, CancellationToken cancellationToken)
    {
        Task work = WorkAsync(cancellationToken);
        Deactivations[Name].Started.SetResult(work);
        return work;
    }

    private async Task WorkAsync(CancellationToken cancellationToken)
    {
        await Deactivations[Name].Resumed.Task.WaitAsync(cancellationToken);
        Assert.True(await GrainFactory.GetGrain<ILockGrain>(Name).RenewAsync(_lock, cancellationToken));
        Assert.True(await GrainFactory.GetGrain<ILeaseGrain>(Name).RenewAsync(_lease, cancellationToken));
        await GrainFactory.GetCoordinator().Configuration.PutAsync(Name, "checkpoint", cancellationToken: cancellationToken);
        await WriteAsync(1);
        await GrainFactory.GetGrain<ILockGrain>(Name).ReleaseAsync(_lock, cancellationToken);
        await GrainFactory.GetGrain<ILeaseGrain>(Name).ReleaseAsync(_lease, cancellationToken);
    }
}

internal sealed class SlowDeactivation
{
    public TaskCompletionSource<Task> Started { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public TaskCompletionSource Resumed { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public Task FinishAsync()
    {
        Resumed.SetResult();
        return Started.Task.Unwrap();
    }
}
