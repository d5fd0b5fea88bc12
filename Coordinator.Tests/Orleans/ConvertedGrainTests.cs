using Coordinator.Client.Orleans;
using Coordinator.Tests.Postgres;
using Orleans;
using Orleans.Hosting;

namespace Coordinator.Tests.Orleans;

/// <summary>Runs one grain before and after the documented conversion to <see cref="FencedGrain{T}"/>.</summary>
[Trait("Category", "Slow")]
public sealed class ConvertedGrainTests(PostgresServer server) : SiloScenario(server)
{
    [Fact]
    public async Task Both_base_classes_create_store_and_clear_the_state_of_any_key()
    {
        await ReadyAsync();
        foreach (string key in (string[])["plain", "folder/", "folder_", "https://shop.example/a", "../a", "two\nlines", new('é', 600)])
        {
            // The ADO.NET provider stores a state by its name and key, so the two grains need different keys.
            foreach (IBasketGrain basket in (IBasketGrain[])[Get<PlainBasketGrain>($"unfenced/{key}"), Get<FencedBasketGrain>(key)])
            {
                Assert.Equal("a", await basket.AddAsync("a"));
                await basket.LeaveAsync();
                Assert.Equal("ab", await basket.AddAsync("b"));
                await basket.ClearAsync();
                Assert.Equal("c", await basket.AddAsync("c"));
                await basket.ClearAsync();
                await basket.LeaveAsync();
                Assert.Equal("d", await basket.AddAsync("d"));
            }
        }
        Assert.NotNull(await Running[0].Grains.GetCoordinator().Locks.DescribeAsync("grain/fencedbasket/plain"));
    }

    [Fact]
    public async Task The_inherited_methods_store_the_token_and_change_nothing_after_the_lock_is_lost()
    {
        await ReadyAsync();
        IFencedBasketGrain basket = Running[0].Grains.GetGrain<IFencedBasketGrain>("a");
        await basket.AddAsync("a");
        await basket.LeaveAsync();
        Assert.NotEqual(0, await basket.GetStoredTokenAsync());

        await Assert.ThrowsAsync<FenceLostException>(() => basket.ChangeAfterLossAsync(clears: false));
        await Assert.ThrowsAsync<FenceLostException>(() => basket.ChangeAfterLossAsync(clears: true));

        Assert.Equal("ab", await basket.AddAsync("b"));
    }

    protected override void Configure(ISiloBuilder silo)
    {
        UseLongClientTimeouts(silo);
        silo.Configure<global::Orleans.Configuration.SiloMessagingOptions>(options => options.ResponseTimeout = WaitTimeout);
    }

    private IBasketGrain Get<T>(string key) => Running[0].Grains.GetGrain<IBasketGrain>(key, typeof(T).FullName);
}

[GenerateSerializer]
public sealed class BasketState
{
    [Id(0)]
    public List<string> Items { get; set; } = [];
}

public interface IBasketGrain : IGrainWithStringKey
{
    Task<string> AddAsync(string item);

    Task ClearAsync();

    Task LeaveAsync();
}

public interface IFencedBasketGrain : IBasketGrain
{
    Task<long> GetStoredTokenAsync();

    Task ChangeAfterLossAsync(bool clears);
}

public sealed class PlainBasketGrain : Grain<BasketState>, IBasketGrain
{
    public async Task<string> AddAsync(string item)
    {
        State.Items.Add(item);
        await WriteStateAsync();
        return string.Concat(State.Items);
    }

    public Task ClearAsync() => ClearStateAsync();

    public async Task LeaveAsync() => DeactivateOnIdle();
}

public sealed class FencedBasketGrain : FencedGrain<BasketState>, IFencedBasketGrain
{
    public async Task<string> AddAsync(string item)
    {
        State.GetOrCreateValue().Items.Add(item);
        await WriteStateAsync();
        return string.Concat(State.GetOrCreateValue().Items);
    }

    public Task ClearAsync() => ClearStateAsync();

    public async Task LeaveAsync() => DeactivateOnIdle();

    public Task<long> GetStoredTokenAsync() => Task.FromResult(State.Token);

    public async Task ChangeAfterLossAsync(bool clears)
    {
        await GrainFactory.GetCoordinator().Locks.ForceReleaseAsync(FenceName, "a test");
        await UntilAsync(() => FenceLost.IsCancellationRequested);
        // The loss deactivates the grain from another thread, which the test's next call must not overtake.
        DeactivateOnIdle();
        await (clears ? ClearAsync() : AddAsync("late"));
    }
}
