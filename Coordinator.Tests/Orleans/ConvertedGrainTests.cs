using Coordinator.Client.Orleans;
using Coordinator.Grains.Backup;
using Coordinator.Replica.State;
using Coordinator.Tests.Backup;
using Coordinator.Tests.Postgres;
using Coordinator.Tests.State;
using Npgsql;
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
            // The ADO.NET provider stores a state by its name and key, so an unfenced grain needs another key.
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

    [Fact]
    public async Task Two_classes_with_the_same_key_have_separate_states()
    {
        await ReadyAsync();
        foreach (bool isConcurrent in (bool[])[false, true])
        {
            IBasketGrain basket = Get<FencedBasketGrain>($"{isConcurrent}");
            IPurseGrain purse = Running[0].Grains.GetGrain<IPurseGrain>($"{isConcurrent}");
            // An active grain that has not written yet has read the row that the other class is going to use.
            if (isConcurrent)
                await Task.WhenAll(purse.GetAsync(), Running[0].Grains.GetGrain<IFencedBasketGrain>($"{isConcurrent}").GetStoredTokenAsync());
            else
                await basket.AddAsync("");

            await Task.WhenAll(basket.AddAsync("a"), purse.DepositAsync(5));
            await basket.LeaveAsync();
            await purse.LeaveAsync();

            Assert.Equal(("ab", 7), (await basket.AddAsync("b"), (await purse.DepositAsync(2)).Balance));
            await basket.ClearAsync();
            await purse.LeaveAsync();
            Assert.Equal(7, (await purse.GetAsync()).Balance);
        }
    }

    [Fact]
    public async Task State_stays_in_the_row_of_earlier_versions_and_a_renamed_class_does_not_start_empty()
    {
        await ReadyAsync();
        IBasketGrain unfenced = Get<PlainBasketGrain>("a"), fenced = Get<FencedBasketGrain>("a");
        await unfenced.AddAsync("a");

        Assert.Equal("ab", await fenced.AddAsync("b"));
        await fenced.LeaveAsync();

        Assert.Equal(1, await ExecuteAsync("SET version = version WHERE grain_type = 'state' AND strpos(convert_from(payload, 'UTF8'), '\"b\"') > 0"));
        await ExecuteAsync("SET payload = convert_to(replace(convert_from(payload, 'UTF8'), 'fencedbasket', 'cart'), 'UTF8') WHERE grain_type = 'state.owner'");
        Assert.Contains("[GrainType(\"cart\")]", (await Assert.ThrowsAnyAsync<Exception>(() => fenced.AddAsync("c"))).ToString(), StringComparison.Ordinal);

        async Task<int> ExecuteAsync(string update)
        {
            await using NpgsqlConnection connection = await Server.ConnectAsync(Database);
            await using NpgsqlCommand command = new($"UPDATE coordinator_orleans.grain_state {update}", connection);
            return await command.ExecuteNonQueryAsync();
        }
    }

    [Fact]
    public async Task A_second_class_gets_no_row_that_the_previous_release_would_miss()
    {
        await StopAsync(Running[0]);
        CoordinationState earlier = CoordinationState.Create(
            StateSettings.Default, StateGroup.Membership() with { Group = 0 }, 1, new Coordinator.Raft.Term(1), featureLevel: FeatureLevels.KnownBefore);
        ClusterRestore restore = new() { Files = [SnapshotFile.Parse(SavedStates.FileOf(SavedStates.Of(earlier)))], HoldBack = TimeSpan.Zero };
        await StartAsync(Options() with { ConnectionString = Server.ConnectionString(await CreateDatabaseAsync()), Restore = restore });
        await ReadyAsync();
        await Get<FencedBasketGrain>("a").AddAsync("a");

        Exception failure = await Assert.ThrowsAnyAsync<Exception>(() => Running[0].Grains.GetGrain<IPurseGrain>("a").DepositAsync(5));

        Assert.Contains("confirm-upgrade", failure.ToString(), StringComparison.Ordinal);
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
