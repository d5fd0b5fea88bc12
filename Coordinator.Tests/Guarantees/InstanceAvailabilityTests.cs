using Coordinator.Client;
using Coordinator.InApplication;
using Coordinator.Tests.Integrations.InApplication;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.Hosting;
using Npgsql;

namespace Coordinator.Tests.Guarantees;

/// <summary>Checks, with default options, the takeovers that only application instances perform.</summary>
[Collection(AvailabilityRuns.Name)]
[Trait("Category", "Availability")]
[Trait("Category", "Long")]
public sealed class InstanceAvailabilityTests(PostgresServer server) : InApplicationTest(server)
{
    [Theory]
    [InlineData(InstanceConnections.Direct)]
    [InlineData(InstanceConnections.ThroughDatabase)]
    public async Task The_last_instance_with_a_database_takes_over_and_keeps_its_lock(InstanceConnections connections)
    {
        PostgresProxy database = new(Server.SocketPath);
        string through = new NpgsqlConnectionStringBuilder(ConnectionString) { Host = "127.0.0.1", Port = database.Port }.ConnectionString;
        IHost primary = await StartReadyAsync(connections, through), standby = await StartReadyAsync(connections, through);
        IHost survivor = await StartReadyAsync(connections);
        using HealthyHolderAssert holders = new();
        await using LockHandle held = await Of(survivor).Locks.AcquireAsync("orders", WaitTimeout);

        await database.DisposeAsync();

        await holders.KeptDuringAsync(() => held.IsHeld, () => WriteAndRenewAsync(survivor, held));
        await UntilAsync(() => InApplicationTakeoverTests.ListsFailure(survivor));
        await using PostgresProxy back = new(Server.SocketPath, database.Port);
        await Task.WhenAll(UntilServedAsync(primary), UntilServedAsync(standby));
        await using LockHandle? rival = await Of(primary).Locks.TryAcquireAsync("orders");
        holders.Kept(held.IsHeld);
        Assert.Null(rival);
        await StopAsync(primary);
        await StopAsync(standby);
    }

    [Theory]
    [InlineData(InstanceConnections.Direct)]
    [InlineData(InstanceConnections.ThroughDatabase)]
    public async Task A_primary_that_can_write_everything_except_its_peer_is_replaced(InstanceConnections connections)
    {
        await StartReadyAsync(connections, $"{ConnectionString};Application Name=broken");
        IHost survivor = await StartReadyAsync(connections);
        using HealthyHolderAssert holders = new();
        await using LockHandle held = await Of(survivor).Locks.AcquireAsync("orders", WaitTimeout);

        await ExecuteAsync(
            """
            CREATE FUNCTION reject() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE io_error; END $$;
            CREATE TRIGGER reject BEFORE UPDATE ON coordinator.peer
            FOR EACH ROW WHEN (current_setting('application_name') = 'broken') EXECUTE FUNCTION reject()
            """);

        await holders.KeptDuringAsync(() => held.IsHeld, () => WriteAndRenewAsync(survivor, held));
    }

    private static async Task WriteAndRenewAsync(IHost holder, LockHandle held)
    {
        DateTimeOffset renewed = held.ValidUntil + TimeSpan.FromSeconds(1);
        await Of(holder).Configuration.PutAsync("a", "after");
        await UntilAsync(() => held.ValidUntil > renewed || !held.IsHeld);
    }

    private static async Task UntilServedAsync(IHost instance)
    {
        await using LockHandle held = await Of(instance).Locks.AcquireAsync("ready", WaitTimeout);
    }

    private async Task<IHost> StartReadyAsync(InstanceConnections connections, string? connectionString = null)
    {
        IHost instance = await StartAsync(GuaranteesPrograms.CreateBuilder(connectionString ?? ConnectionString, Folder, $"{connections}"));
        await UntilServedAsync(instance);
        return instance;
    }
}
