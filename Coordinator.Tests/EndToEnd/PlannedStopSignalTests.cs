using Coordinator.Tests.Postgres;
using Npgsql;

namespace Coordinator.Tests.EndToEnd;

/// <summary>Tests what a server logs when its shutdown is slow.</summary>
[Trait("Category", "Long")]
[Trait("Category", "Processes")]
public sealed class PlannedStopSignalTests(PostgresServer postgres) : IClassFixture<PostgresServer>
{
    [Fact]
    public async Task A_slow_shutdown_of_Orleans_is_not_reported_as_peers_that_keep_running()
    {
        using TestSiloFolder home = new();
        string database = await postgres.CreateDatabaseAsync();
        await using SiloProcess server = SiloProcess.Start(
            home, "--Coordinator:Host", "Orleans", "--Coordinator:Orleans:Endpoint", $"127.0.0.1:{FreePort.Find()}", "--Coordinator:Peers", "1",
            "--ConnectionStrings:Coordinator", postgres.ConnectionString(database));
        await server.ReadyAsync();

        // The lock keeps Orleans from recording that the silo leaves.
        await using NpgsqlConnection blocker = await postgres.ConnectAsync(database);
        await using NpgsqlCommand block = new("BEGIN; SELECT FROM coordinator_orleans.membership FOR UPDATE", blocker);
        await block.ExecuteNonQueryAsync();
        await server.StopAsync();

        TimingAssert.True(server.LinesWith("[1005]") == 0 && server.LinesWith("The peers have stopped") == 1, server.Output);
    }
}
