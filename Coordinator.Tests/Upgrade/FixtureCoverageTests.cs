using Coordinator.Contracts;
using Coordinator.Replica.State;
using Coordinator.Tests.Postgres;
using Coordinator.Tests.Upgrade.Fixtures;
using Npgsql;
using Operation = Coordinator.Contracts.Command.OperationOneofCase;

namespace Coordinator.Tests.Upgrade;

/// <summary>Verifies that the fixtures contain what <see cref="StoredDataTests"/> is meant to open.</summary>
[Trait("Category", "Slow")]
public sealed class FixtureCoverageTests(PostgresServer server) : IClassFixture<PostgresServer>
{
    private static readonly Dictionary<Operation, string> MissingOperations = new()
    {
        [Operation.RaiseFeatureLevel] = "A snapshot follows the entry. AutomaticRaiseTests kills servers between the two.",
        [Operation.ExpireSession] = "Only a .NET client's exit causes it, and the generator uses HTTP.",
        [Operation.ReportClocks] = "It occurs only in the grace period after data loss, when the generator could acquire no locks.",
    };

    [Fact]
    public void Every_released_feature_level_has_a_fixture_with_each_possible_schema()
    {
        int[] levels = [3, .. Enumerable.Range(9, FeatureLevels.KnownBefore - 8)];
        (int Version, int FromLevel)[] schemas = [(6, 3), (7, 10), (8, 12)];
        IEnumerable<(int, int)> possible = from level in levels from schema in schemas where level >= schema.FromLevel select (level, schema.Version);

        IEnumerable<(int, int)> stored = StoredFixture.Names.Select(StoredFixture.Read)
            .SelectMany(fixture => fixture.Databases.Values, (fixture, database) => (fixture.Level, database.Schema));

        Assert.Empty(possible.Except(stored));
    }

    [Fact]
    public async Task Every_released_operation_is_in_a_log_after_the_snapshot()
    {
        HashSet<Operation> found = [];
        foreach (string name in StoredFixture.Names.Where(name => name.Split('-') is ["server", _]))
            found.UnionWith(await ReadOperationsAsync(name));

        IEnumerable<Operation> released = Enum.GetValues<Operation>()
            .Where(operation => operation != Operation.None && FeatureLevels.Required(operation) <= FeatureLevels.KnownBefore);
        Assert.Equal(MissingOperations.Keys.Order(), released.Except(found).Order());
    }

    [Theory]
    [InlineData("server-14")]
    [InlineData("server-15")]
    public async Task Snapshot_is_compressed(string name)
    {
        await using NpgsqlConnection connection = await LoadAsync(name);
        await using NpgsqlCommand largest = new(
            "SELECT max(bytes) FROM (SELECT sum(length(data)) AS bytes FROM coordinator.snapshot_chunk GROUP BY peer_id) AS snapshots", connection);

        // The settings alone have 1.1 MB.
        Assert.InRange((long)(await largest.ExecuteScalarAsync())!, 1, 100_000);
    }

    private async Task<List<Operation>> ReadOperationsAsync(string name)
    {
        await using NpgsqlConnection connection = await LoadAsync(name);
        string log = StoredFixture.Read(name).Databases["a"].Schema < 7 ? "log" : "log_entry";
        await using NpgsqlCommand entries = new(
            $"SELECT type, data FROM coordinator.{log} JOIN coordinator.peer USING (group_id, peer_id) WHERE index > snapshot_index", connection);
        await using NpgsqlDataReader reader = await entries.ExecuteReaderAsync();

        List<Operation> operations = [];
        while (await reader.ReadAsync())
            operations.Add(reader.GetInt16(0) == 0 ? Command.Parser.ParseFrom(reader.GetFieldValue<byte[]>(1)).OperationCase : Operation.ChangePeers);
        return operations;
    }

    private async Task<NpgsqlConnection> LoadAsync(string name)
    {
        NpgsqlConnection connection = await server.ConnectAsync(await server.CreateDatabaseAsync());
        await using NpgsqlCommand load = new(StoredFixture.Read(name).ReadDump("a"), connection);
        await load.ExecuteNonQueryAsync();
        return connection;
    }
}
