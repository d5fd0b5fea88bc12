using Coordinator.Client.Orleans;
using Coordinator.Grains.Orleans;
using Coordinator.Tests.Postgres;
using Npgsql;
using Orleans;
using Orleans.Hosting;
using Orleans.Runtime;
using Orleans.Storage;

namespace Coordinator.Tests.Orleans;

/// <summary>Tests a write that PostgreSQL executes after the activation that sent it has ended.</summary>
[Trait("Category", "Slow")]
public sealed class LateStateWriteTests(PostgresServer server) : SiloScenario(server)
{
    [Fact]
    public async Task Only_a_write_during_activation_keeps_the_new_holder_consistent_with_the_database()
    {
        await ReadyAsync();
        await using NpgsqlConnection blocker = await Server.ConnectAsync(Database);
        // The trigger blocks as many writes as the sequence is below zero, before they lock their row.
        await ExecuteAsync("""
            CREATE SEQUENCE public.writes MINVALUE -2 START 0;
            CREATE FUNCTION public.block() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
                IF current_setting('application_name') = 'late' THEN
                    IF nextval('public.writes') < 0 THEN PERFORM pg_advisory_xact_lock(42); END IF;
                END IF;
                RETURN NULL;
            END $$;
            CREATE TRIGGER block BEFORE UPDATE ON coordinator_orleans.grain_state EXECUTE FUNCTION public.block()
            """);

        ILateWriterGrain reading = await LeaveWriteAsync("reads", blockedWrites: 1);
        Assert.Equal(1, await reading.GetAsync());
        await UnblockAsync();
        Assert.Equal((1, 2), await reading.CompareWithStoredAsync());

        ILateWriterGrain winning = await LeaveWriteAsync("writes first", blockedWrites: 1);
        Assert.Equal(1, await winning.GetAsync());
        await UnblockAsync();
        Assert.Equal((1, 1), await winning.CompareWithStoredAsync());

        ILateWriterGrain losing = await LeaveWriteAsync("writes second", blockedWrites: 2);
        Task<int> activating = losing.GetAsync();
        await UntilBlockedAsync(2);
        await UnblockAsync();
        // Orleans either reports the failed activation, or passes the call to the next one.
        if (await Record.ExceptionAsync(() => activating) is not InconsistentStateException)
            Assert.Equal(2, await activating);
        Assert.Equal((2, 2), await losing.CompareWithStoredAsync());

        async Task<ILateWriterGrain> LeaveWriteAsync(string key, int blockedWrites)
        {
            ILateWriterGrain grain = Running[0].Grains.GetGrain<ILateWriterGrain>(key);
            await grain.SetAsync(1);
            await ExecuteAsync($"SELECT pg_advisory_lock(42), setval('public.writes', 0 - {blockedWrites}, false)");
            await grain.EndWhileWritingAsync(2);
            await UntilBlockedAsync(1);
            return grain;
        }

        Task UntilBlockedAsync(long writes) => UntilAsync(
            async () => writes.Equals(await ExecuteAsync("SELECT count(*) FROM pg_locks WHERE objid = 42 AND NOT granted")), "the write is blocked");

        // The second request for the lock queues behind the writes, and therefore waits for their commits.
        Task UnblockAsync() => ExecuteAsync("SELECT pg_advisory_unlock(42); SELECT pg_advisory_xact_lock(42)");

        async Task<object?> ExecuteAsync(string sql)
        {
            await using NpgsqlCommand command = new(sql, blocker);
            return await command.ExecuteScalarAsync();
        }
    }

    protected override void Configure(ISiloBuilder silo)
    {
        UseLongClientTimeouts(silo);
        NpgsqlConnectionStringBuilder tables = new(OrleansTables.ConnectionString(Server.ConnectionString(Database)))
        {
            ApplicationName = "late",
            CommandTimeout = 0,
        };
        silo.AddAdoNetGrainStorage("late", storage => (storage.Invariant, storage.ConnectionString) = (OrleansTables.Invariant, tables.ConnectionString));
    }
}

public interface ILateWriterGrain : IGrainWithStringKey
{
    Task<int> GetAsync();

    Task SetAsync(int value);

    /// <summary>Ends the activation while its write is in flight, as the death of its silo does.</summary>
    Task EndWhileWritingAsync(int value);

    Task<(int Served, int Stored)> CompareWithStoredAsync();
}

public sealed class LateWriterGrain([PersistentState("late", "late")] IPersistentState<FencedState<int>> state) : FencedGrain, ILateWriterGrain
{
    public override Task OnActivateAsync(CancellationToken cancellationToken) =>
        this.GetPrimaryKeyString() == "reads" ? Task.CompletedTask : WriteAsync(state, state.State.Value);

    public Task<int> GetAsync() => Task.FromResult(state.State.Value);

    public Task SetAsync(int value) => WriteAsync(state, value);

    public Task EndWhileWritingAsync(int value)
    {
        SetAsync(value).Ignore();
        DeactivateOnIdle();
        return Task.CompletedTask;
    }

    public async Task<(int Served, int Stored)> CompareWithStoredAsync()
    {
        int served = state.State.Value;
        await state.ReadStateAsync();
        return (served, state.State.Value);
    }
}
