using Coordinator.Replica.State;
using Coordinator.Tests.EndToEnd;
using Coordinator.Tests.Upgrade.Fixtures;
using Xunit.Abstractions;

namespace Coordinator.Tests.Upgrade;

/// <summary>Verifies that this build opens the data of every release completely, and can continue to use it.</summary>
[Trait("Category", "Long")]
public abstract class StoredDataTests(ITestOutputHelper output)
{
    private const int SchemaOfMinimumLevel = 8;

    private static TheoryData<string> Fixtures(Func<string, bool> filter) => [.. StoredFixture.Names.Where(filter)];

    private static bool IsNewCluster(string fixture) => !fixture.Contains("-on-", StringComparison.Ordinal);

    /// <summary>Returns whether a release before the previous one has upgraded the cluster.</summary>
    private static bool IsOldUpgrade(string fixture) =>
        !IsNewCluster(fixture) && !fixture.Contains($"-{FeatureLevels.KnownBefore}-on-", StringComparison.Ordinal);

    private static bool IsServer(string fixture) => fixture.StartsWith("server-", StringComparison.Ordinal);

    private static bool IsApplication(string fixture) => fixture.StartsWith("application-", StringComparison.Ordinal);

    private static async Task UntilInAllDatabasesAsync(FixtureCluster cluster, string condition)
    {
        foreach (FixtureDatabase database in cluster.PeerDatabases)
            await UntilAsync(async () => await database.ExecuteAsync(condition) is true, condition);
    }

    private FixtureCluster CreateCluster(string fixture) => new(fixture, output);

    private async Task OpenUseAndRestoreAsync(string fixture)
    {
        await using FixtureCluster cluster = CreateCluster(fixture);
        await cluster.LoadAsync();
        long storedIndex = await cluster.PeerDatabases.First().QueryAsync("SELECT max(last_index) FROM coordinator.peer");

        await cluster.StartAsync();
        await FixtureAssert.IsUnconfirmedAsync(cluster.Fixture, cluster.Urls[0]);
        foreach (string url in cluster.Urls)
            await FixtureAssert.HasAllDataAsync(cluster.Fixture, url);
        long token = await FixtureAssert.PassesLockToWaiterAsync(cluster.Urls[0]);
        if (cluster.Fixture.Level < FeatureLevels.Minimum)
            await UntilInAllDatabasesAsync(cluster, $"SELECT min(snapshot_index) > {storedIndex} FROM coordinator.peer");
        await cluster.StopAsync();

        await cluster.StartAsync();
        await FixtureAssert.IsUnconfirmedAsync(cluster.Fixture, cluster.Urls[0]);
        // A busy database postpones the migration for a minute.
        await UntilInAllDatabasesAsync(cluster, $"SELECT max(version) = {SchemaOfMinimumLevel} FROM coordinator.schema_version");
        await FixtureAssert.WaiterHoldsLockAsync(cluster.Urls[0], token);
        await FixtureAssert.HasAllDataButLocksAsync(cluster.Fixture, cluster.Urls[0]);
        await cluster.StopAsync();

        await FixtureAssert.HasRestoredDataAsync(cluster.Fixture, await cluster.RestoreBackupAsync());
    }

    public sealed class Servers(ITestOutputHelper output) : StoredDataTests(output)
    {
        public static TheoryData<string> Common => Fixtures(fixture => IsServer(fixture) && !IsOldUpgrade(fixture));

        public static TheoryData<string> OldUpgrades => Fixtures(fixture => IsServer(fixture) && IsOldUpgrade(fixture));

        [Theory]
        [MemberData(nameof(Common))]
        public Task Data_opens_and_stays_usable(string fixture) => OpenUseAndRestoreAsync(fixture);

        [Theory]
        [MemberData(nameof(OldUpgrades))]
        [Trait("Category", "Extended")]
        public Task Data_that_an_old_release_upgraded_opens_and_stays_usable(string fixture) => OpenUseAndRestoreAsync(fixture);
    }

    public sealed class Applications(ITestOutputHelper output) : StoredDataTests(output)
    {
        public static TheoryData<string> Common => Fixtures(fixture => IsApplication(fixture) && !IsOldUpgrade(fixture));

        public static TheoryData<string> OldUpgrades => Fixtures(fixture => IsApplication(fixture) && IsOldUpgrade(fixture));

        [Theory]
        [MemberData(nameof(Common))]
        public Task Data_opens_and_stays_usable(string fixture) => OpenUseAndRestoreAsync(fixture);

        [Theory]
        [MemberData(nameof(OldUpgrades))]
        [Trait("Category", "Extended")]
        public Task Data_that_an_old_release_upgraded_opens_and_stays_usable(string fixture) => OpenUseAndRestoreAsync(fixture);
    }

    public sealed class Clusters(ITestOutputHelper output) : StoredDataTests(output)
    {
        public static TheoryData<string> All => Fixtures(fixture => !IsServer(fixture) && !IsApplication(fixture));

        [Theory]
        [MemberData(nameof(All))]
        public Task Data_opens_and_stays_usable(string fixture) => OpenUseAndRestoreAsync(fixture);
    }

    [Collection(SiloProcesses.Name)]
    [Trait("Category", "Processes")]
    public sealed class Processes(ITestOutputHelper output) : StoredDataTests(output)
    {
        public static TheoryData<string> OnePerRelease => Fixtures(fixture => IsServer(fixture) && IsNewCluster(fixture));

        [Theory]
        [MemberData(nameof(OnePerRelease))]
        [Trait("Category", "Long")]
        [Trait("Category", "Extended")]
        public Task Server_starts_on_the_data_directory_of_a_release(string fixture) => StartAsync(fixture);

        [Fact]
        public Task Server_starts_on_the_data_directory_of_the_previous_release() => StartAsync($"server-{FeatureLevels.KnownBefore}");

        [Fact]
        public Task Embedded_host_starts_on_the_data_directory_of_the_first_release() => StartAsync("server-03", usesEmbeddedHost: true);

        private async Task StartAsync(string fixture, bool usesEmbeddedHost = false)
        {
            await using FixtureCluster cluster = CreateCluster(fixture);
            cluster.UsesEmbeddedHost = usesEmbeddedHost;
            await cluster.LoadAsync();
            await cluster.Databases["a"].StopAsync();

            SiloProcess server = cluster.StartProcess("a");
            await server.ReadyAsync();

            await FixtureAssert.HasAllDataAsync(cluster.Fixture, cluster.Urls[0]);
            await FixtureAssert.PassesLockToWaiterAsync(cluster.Urls[0]);
            await server.StopAsync();
        }
    }
}
