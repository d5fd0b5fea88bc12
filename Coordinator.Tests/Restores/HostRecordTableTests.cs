using Coordinator.Grains.Orleans;
using Coordinator.Peers.Storage;
using Coordinator.Replica.Failover;
using Coordinator.Tests.Postgres;
using Npgsql;

namespace Coordinator.Tests.Restores;

[Trait("Category", "Slow")]
public sealed class HostRecordTableTests(PostgresServer server) : IClassFixture<PostgresServer>
{
    [Fact]
    public async Task An_update_changes_only_the_records_that_their_hosts_have_not_renewed()
    {
        await using NpgsqlConnection connection = await ConnectAsync();
        HostReading empty = await HostRecordTable.ReadAsync(connection, previous: null);
        HostRecord own = Record("own host/1"), overdue = Record("overdue"), obsolete = Record("obsolete"), renewed = Record("renewed"), kept = Record("kept");
        foreach (HostRecord record in (HostRecord[])[overdue, obsolete, renewed with { Version = 2 }, kept with { Version = 2 }])
            await HostRecordTable.WriteAsync(connection, new HostUpdate([], record, [], []), empty.ServerStart);

        HostRecord[] marked = [overdue with { State = HostState.Overdue }, renewed with { State = HostState.Overdue }];
        await HostRecordTable.WriteAsync(connection, new HostUpdate([], own, marked, [obsolete, kept]), empty.ServerStart);

        Assert.Equal(1, empty.Timeline.Number);
        Assert.Equal(
            [kept with { Version = 2 }, marked[0], own, renewed with { Version = 2 }],
            (await HostRecordTable.ReadAsync(connection, empty)).Records.OrderBy(record => record.Name, StringComparer.Ordinal));
    }

    [Fact]
    public async Task An_update_has_no_effect_on_another_server_than_that_of_its_reading()
    {
        await using NpgsqlConnection connection = await ConnectAsync();
        HostReading reading = await HostRecordTable.ReadAsync(connection, previous: null);

        await Assert.ThrowsAsync<NpgsqlException>(
            () => HostRecordTable.WriteAsync(connection, new HostUpdate([], Record("own"), [], []), reading.ServerStart - 1));

        Assert.Empty((await HostRecordTable.ReadAsync(connection, reading)).Records);
    }

    private static HostRecord Record(string name) =>
        new(Guid.NewGuid(), name, HostState.Active, new DatabaseTimeline(System: -7, Number: 3), Version: 1, TimeSpan.FromDays(20_000), Count: 4);

    private async Task<NpgsqlConnection> ConnectAsync()
    {
        string database = await server.CreateDatabaseAsync();
        await OrleansTables.InstallAsync(server.ConnectionString(database), CancellationToken.None);
        return await server.ConnectAsync(database);
    }
}
