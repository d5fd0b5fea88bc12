using Coordinator.Client;
using Coordinator.Client.Orleans;
using Coordinator.Tests.Postgres;
using Npgsql;
using Orleans;

namespace Coordinator.Tests.Orleans;

/// <summary>Tests grains that hold a lock for as long as they are active.</summary>
public sealed class FencedGrainTests(PostgresServer server) : SiloScenario(server)
{
    /// <summary>A fencing token that is higher than any token that the test cluster grants.</summary>
    private const long FarToken = 9_000_000_000_000_000_000;

    private IAccountGrain Account => Running[0].Grains.GetGrain<IAccountGrain>("a");

    private CoordinatorClient Coordinator => Running[0].Grains.GetCoordinator();

    [Fact]
    public async Task Grain_writes_carry_a_token_that_increases_with_each_activation()
    {
        await ReadyAsync();
        (long first, long balance) = await Account.DepositAsync(5).WaitAsync(WaitTimeout);
        Assert.Equal(5, balance);
        Assert.Equal((first, 5), await Account.GetAsync());
        await Account.LeaveAsync();
        (long second, balance) = await Account.DepositAsync(2).WaitAsync(WaitTimeout);
        Assert.True(second > first, $"{second} after {first}");
        Assert.Equal(7, balance);
    }

    [Fact]
    public async Task A_grain_that_loses_its_lock_is_reactivated_with_a_higher_token()
    {
        await ReadyAsync();
        (long first, _) = await Account.DepositAsync(5).WaitAsync(WaitTimeout);
        Assert.Null(await Coordinator.Locks.TryAcquireAsync(LockName).WaitAsync(WaitTimeout));
        await Coordinator.Locks.ForceReleaseAsync(LockName, "a test").WaitAsync(WaitTimeout);
        (long Token, long Balance) after = default;
        long deposits = 0;
        await UntilAsync(
            async () =>
            {
                try
                {
                    // The old activation can still complete deposits until it learns that it lost the lock or another
                    // activation writes. Count those deposits too.
                    after = await Account.DepositAsync(1);
                    deposits++;
                }
                catch (FenceLostException)
                {
                    // The old activation has learned of the loss but is not deactivated yet.
                }
                return after.Token > first;
            },
            "another activation deposits");
        Assert.Equal(5 + deposits, after.Balance);
    }

    [Fact]
    public async Task An_activation_that_lost_its_lock_cannot_overwrite_state_written_with_a_later_token()
    {
        await ReadyAsync();
        (long token, _) = await Account.DepositAsync(5).WaitAsync(WaitTimeout);
        await ChangeStoredAsync($"\"Token\":{token}", $"\"Token\":{FarToken}");

        await Assert.ThrowsAsync<FenceLostException>(() => Account.DepositLateAsync(1).WaitAsync(WaitTimeout));

        Assert.Contains($"\"Token\":{FarToken},\"Value\":5}}", await StoredAsync(), StringComparison.Ordinal);
    }

    /// <summary>
    /// The stored fencing token can be higher than the activation's token. This happens if the lock previously belonged
    /// to another group, or if the state was written under a different cluster that issued higher tokens.
    /// </summary>
    [Fact]
    public async Task The_current_lock_holder_can_overwrite_state_even_if_the_stored_token_is_higher()
    {
        await ReadyAsync();
        (long token, _) = await Account.DepositAsync(5).WaitAsync(WaitTimeout);
        await LeaveAsync();
        await ChangeStoredAsync($"\"Token\":{token}", $"\"Token\":{FarToken}");

        (long next, long balance) = await Account.DepositAsync(1).WaitAsync(WaitTimeout);

        Assert.InRange(next, token + 1, FarToken - 1);
        Assert.Equal(6, balance);
        Assert.Equal(7, (await Account.DepositAsync(1).WaitAsync(WaitTimeout)).Balance);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_activation_sees_state_that_was_stored_while_it_waited_for_its_lock(bool isOfOrleansClass)
    {
        await ReadyAsync();
        IAccountGrain account = isOfOrleansClass ? Running[0].Grains.GetGrain<IPurseGrain>("a") : Account;
        string name = $"grain/{account.GetGrainId()}";
        await account.DepositAsync(5).WaitAsync(WaitTimeout);
        await account.LeaveAsync();
        await using CoordinatorClient other = Running[0].Grains.CreateCoordinator(new CoordinatorClientOptions());
        LockHandle held = await other.Locks.AcquireAsync(name).WaitAsync(WaitTimeout);

        Task activating = account.GetAsync();
        await UntilAsync(async () => await other.Locks.DescribeAsync(name) is { Waiters.Count: 1 }, "an activation waits for the lock");
        await ChangeStoredAsync("\"Value\":5", "\"Value\":105");
        await held.DisposeAsync();

        // Even if the call timed out, it has activated the grain.
        await activating.ConfigureAwait(
            ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        Assert.Equal(105, (await account.GetAsync().WaitAsync(WaitTimeout)).Balance);
    }

    /// <summary>
    /// The stored JSON names the assembly of the state type. Early releases define that type in a different assembly
    /// than later releases, and both names must be readable.
    /// </summary>
    [Fact]
    public async Task The_stored_state_format_is_compatible_with_all_releases_in_both_directions()
    {
        const string Former = "]], Coordinator.Client\"";
        await ReadyAsync();
        (long token, _) = await Account.DepositAsync(5).WaitAsync(WaitTimeout);
        await LeaveAsync();
        Assert.Equal(
            """{"$id":"1","$type":"Coordinator.Client.Orleans.FencedState`1[[System.Int64, System.Private.CoreLib]], Coordinator.Client","""
            + $"\"Token\":{token},\"Value\":5}}",
            await StoredAsync());
        Assert.Equal((token, 5), await Account.GetAsync().WaitAsync(WaitTimeout));

        await LeaveAsync();
        await ChangeStoredAsync(Former, "]], Coordinator.Client.Orleans\"");
        Assert.Equal((token, 5), await Account.GetAsync().WaitAsync(WaitTimeout));
    }

    [Fact]
    public async Task Unfenced_state_is_kept_and_a_record_that_yields_nothing_is_not_overwritten()
    {
        await ReadyAsync();
        await Account.DepositAsync(5).WaitAsync(WaitTimeout);
        await LeaveAsync();
        await ChangeStoredAsync(await StoredAsync(), "100");
        Assert.Equal(101, (await Account.DepositAsync(1).WaitAsync(WaitTimeout)).Balance);

        await LeaveAsync();
        await ChangeStoredAsync(await StoredAsync(), "null");
        Exception failure = await Assert.ThrowsAnyAsync<Exception>(() => Account.DepositAsync(1).WaitAsync(WaitTimeout));
        Assert.Contains("To migrate", failure.ToString(), StringComparison.Ordinal);
        Assert.Equal("null", await StoredAsync());
    }

    private static string LockName => "grain/account/a";

    private async Task LeaveAsync()
    {
        await Account.LeaveAsync();
        await UntilAsync(async () => await Coordinator.Locks.TryAcquireAsync(LockName) is { } free && await ReleasedAsync(free), "it has left");
    }

    private async Task<string> StoredAsync()
    {
        await using NpgsqlConnection connection = await Server.ConnectAsync(Database);
        await using var read = new NpgsqlCommand(
            "SELECT convert_from(payload, 'UTF8') FROM coordinator_orleans.grain_state WHERE grain_type = 'account'", connection);
        return (string)(await read.ExecuteScalarAsync())!;
    }

    private async Task ChangeStoredAsync(string old, string changed)
    {
        await using NpgsqlConnection connection = await Server.ConnectAsync(Database);
        await using var write = new NpgsqlCommand(
            """
            UPDATE coordinator_orleans.grain_state SET payload = convert_to(replace(convert_from(payload, 'UTF8'), $1, $2), 'UTF8')
            WHERE strpos(convert_from(payload, 'UTF8'), $1) > 0
            """,
            connection)
        {
            Parameters = { new() { Value = old }, new() { Value = changed } },
        };
        Assert.Equal(1, await write.ExecuteNonQueryAsync());
    }

    private static async Task<bool> ReleasedAsync(LockHandle held)
    {
        await held.DisposeAsync();
        return true;
    }
}
