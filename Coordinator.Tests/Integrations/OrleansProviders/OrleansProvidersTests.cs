using Coordinator.Tests.Links;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Runtime;

namespace Coordinator.Tests.Integrations.OrleansProviders;

/// <summary>Tests real application silos that use a Coordinator cluster as their only shared storage.</summary>
public sealed class OrleansProvidersTests(InProcessGroupFixture group) : IClassFixture<InProcessGroupFixture>
{
    private static readonly TimeSpan WaitTimeout = InProcessGroupFixture.WaitTimeout;

    [Fact]
    public async Task The_grains_of_a_dead_silo_move_to_another_silo()
    {
        await using OrleansApplication first = await OrleansApplication.StartSiloAsync(group.Address, "shop");
        SiloAddress dead = first.Address;
        Assert.Equal(dead, await first.Grains.GetGrain<IWhereaboutsGrain>("a").WhereAsync().WaitAsync(WaitTimeout));
        await using OrleansApplication second = await OrleansApplication.StartSiloAsync(group.Address, "shop");
        await using OrleansApplication client = await OrleansApplication.StartClientAsync(group.Address, "shop");
        IWhereaboutsGrain grain = client.Grains.GetGrain<IWhereaboutsGrain>("a");
        Assert.Equal(dead, await grain.WhereAsync().WaitAsync(WaitTimeout));
        Assert.True(await grain.LockAsync("shop/till").WaitAsync(WaitTimeout) > 0);
        Assert.Equal(1, await RegisteredAsync("shop", dead));

        Assert.True(await second.Get<IClusterMembershipService>().TryKill(dead).WaitAsync(WaitTimeout));

        // The dead silo keeps running in this process and still responds. Wait until the second silo sees it as dead.
        await UntilAsync(() => Task.FromResult(second.Members.GetSiloStatus(dead) == SiloStatus.Dead));
        IWhereaboutsGrain moved = second.Grains.GetGrain<IWhereaboutsGrain>("a");
        await UntilAsync(async () => second.Address.Equals(await moved.WhereAsync().WaitAsync(WaitTimeout)));
        await UntilAsync(async () => await RegisteredAsync("shop", dead) == 0);
        Assert.Equal(1, await RegisteredAsync("shop", second.Address));
    }

    [Fact]
    public async Task A_reminder_fires_after_all_silos_were_restarted()
    {
        await using (OrleansApplication first = await OrleansApplication.StartSiloAsync(group.Address, "clock"))
            await first.Grains.GetGrain<IWhereaboutsGrain>("a").RemindAsync(TimeSpan.FromSeconds(1)).WaitAsync(WaitTimeout);

        ReminderSignal note = new();
        await using OrleansApplication next =
            await OrleansApplication.StartSiloAsync(group.Address, "clock", services => services.AddSingleton(note));

        Assert.Equal("again/and again", await note.Received.Task.WaitAsync(WaitTimeout));
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task A_silo_keeps_working_while_Coordinator_is_unavailable_and_then_catches_up()
    {
        await using LinkRelay relay = group.Relay();
        await using OrleansApplication first = await OrleansApplication.StartSiloAsync(InProcessGroupFixture.AddressOf(relay), "island");
        IWhereaboutsGrain grain = first.Grains.GetGrain<IWhereaboutsGrain>("a");
        await grain.WhereAsync().WaitAsync(WaitTimeout);
        relay.Target = null;
        relay.Cut();

        // While the first silo is cut off from Coordinator, a second silo joins through Coordinator's direct address.
        await using OrleansApplication second = await OrleansApplication.StartSiloAsync(group.Address, "island");
        Assert.Equal(first.Address, await grain.WhereAsync().WaitAsync(WaitTimeout));
        Assert.Equal(first.Address, await second.Grains.GetGrain<IWhereaboutsGrain>("a").WhereAsync().WaitAsync(WaitTimeout));
        Assert.Equal(SiloStatus.Active, second.Members.GetSiloStatus(first.Address));

        relay.Target = group.Listener;
        await UntilAsync(() => Task.FromResult(first.Members.GetSiloStatus(second.Address) == SiloStatus.Active));
        Assert.True(await grain.LockAsync("island/boat").WaitAsync(WaitTimeout) > 0);
    }

    /// <summary>Returns the number of grains that the directory has registered for a silo.</summary>
    private Task<long> RegisteredAsync(string name, SiloAddress silo) => group.Client.Configuration.CountAsync(
        $"orleans/{name}/clusters/{name}/directories/default/silos/{silo.ToParsableString()}/whereabouts");
}
