using System.Diagnostics;
using System.Text;
using Coordinator.Replica.State;
using Coordinator.Tests.EndToEnd;
using Coordinator.Tests.Upgrade.Fixtures;
using Xunit.Abstractions;

namespace Coordinator.Tests.Upgrade;

/// <summary>Interrupts and obstructs the raise of an old cluster to <see cref="FeatureLevels.Minimum"/>.</summary>
[Collection(MixedVersionCollection.Name)]
[Trait("Category", "Long")]
[Trait("Category", "Processes")]
public sealed class AutomaticRaiseTests(ITestOutputHelper output)
{
    /// <summary>The steps of a raise, as a column of the peers' rows and the amount by which it has grown.</summary>
    private static readonly (string Column, int Growth)[] Steps =
        [("epoch", 1), ("term", 1), ("last_index", 1), ("last_index", 2), ("commit_index", 2), ("snapshot_index", 1)];

    private static readonly int Kills = TestRunSize.Of("COORDINATOR_RAISE_KILLS", 2);

    [Theory]
    [InlineData("server-03", 0)]
    [InlineData("application-10", 2)]
    [InlineData("peer-databases-11", 4)]
    public Task Kill_during_the_raise_loses_nothing(string fixture, int firstSeed) => TestSeeds.RunAsync(firstSeed, Kills, async seed =>
    {
        await using FixtureCluster cluster = new(fixture, output);
        await cluster.LoadAsync();

        await StartAndKillAsync(cluster, seed);

        await cluster.StartAsync();
        await FixtureAssert.IsUnconfirmedAsync(cluster.Fixture, cluster.Urls[0]);
        await FixtureAssert.HasAllDataAsync(cluster.Fixture, cluster.Urls[0]);
        await FixtureAssert.PassesLockToWaiterAsync(cluster.Urls[0]);
    });

    [Fact]
    [Trait("Category", "Extended")]
    public async Task Raise_waits_for_a_missing_server()
    {
        await using FixtureCluster cluster = new("cluster-host-03", output);
        await cluster.LoadAsync();

        cluster.StartInProcess("a");
        cluster.StartInProcess("b");
        await AssertRaiseWaitsAsync(cluster, missing: "c");

        cluster.StartInProcess("c");
        await AssertRaiseCompletesAsync(cluster);
    }

    [Fact]
    public async Task Raise_waits_for_a_missing_database()
    {
        await using FixtureCluster cluster = new("peer-databases-14", output);
        await cluster.LoadAsync();
        await cluster.Databases["three"].StopAsync();

        foreach (string server in cluster.Fixture.Servers)
            cluster.StartInProcess(server);
        await AssertRaiseWaitsAsync(cluster, missing: "three");

        await cluster.Databases["three"].StartAsync();
        await AssertRaiseCompletesAsync(cluster);
    }

    [Fact]
    [Trait("Category", "Extended")]
    public async Task Raise_moves_the_membership_out_of_the_fourth_database()
    {
        await using FixtureCluster cluster = new("peer-databases-11", output);
        await cluster.LoadAsync();
        SiloProcess[] servers = [.. cluster.Fixture.Servers.Select(server => cluster.StartProcess(server))];
        await UntilAsync(() => cluster.Log.Contains("membership is now stored", StringComparison.Ordinal), "the membership has moved");
        await Task.WhenAll(servers.Select(server => server.StopAsync()));

        await cluster.Databases[FixtureCluster.FourthDatabase].StopAsync();
        cluster.Databases.Remove(FixtureCluster.FourthDatabase);
        await cluster.StartAsync();

        await FixtureAssert.HasAllDataAsync(cluster.Fixture, cluster.Urls[0]);
    }

    [UpgradeFact]
    [Trait("Category", "Extended")]
    public async Task Rolling_upgrade_of_an_unconfirmed_cluster_raises_its_level_under_load()
    {
        string previous = await EarlierVersionBuild.PreviousRelease.FolderAsync();
        await using FixtureCluster cluster = new("peer-databases-12", output);
        await cluster.LoadAsync();
        SiloProcess[] servers = [.. cluster.Fixture.Servers.Select(server => cluster.StartProcess(server, previous))];
        await cluster.ReadyAsync();
        using MixedLoad load = new(await EarlierVersionBuild.PreviousRelease.LoadProgramAsync());
        load.Start(isPrevious: true, ["client", .. cluster.Urls]);
        load.Start(isPrevious: false, ["client", .. cluster.Urls]);
        await load.ProgressAsync();
        Assert.Equal(12, await new FixtureApi(cluster.Urls[0]).ReadLevelAsync());

        foreach ((SiloProcess server, string name) in servers.Zip(cluster.Fixture.Servers))
        {
            await server.StopAsync();
            await cluster.StartProcess(name).ReadyAsync();
            await load.ProgressAsync();
        }

        await load.AssertUnconfirmedAsync(isPrevious: false);
        output.WriteLine(await load.EndAsync());
        await FixtureAssert.PassesLockToWaiterAsync(cluster.Urls[0]);
    }

    private static async Task AssertRaiseWaitsAsync(FixtureCluster cluster, string missing)
    {
        FixtureApi api = new(cluster.Urls[0]);
        string? FindReport() => cluster.Log.Split('\n').LastOrDefault(line => line.Contains("[3061]", StringComparison.Ordinal));
        await UntilAsync(() => FindReport() is not null, "a server reports the obstacle");

        // Another server can have made the report, and a starting server rejects all requests anyway.
        async Task<bool> HasStartedAsync() => (await api.GetAsync("/v1/groups/0/peers", StoredFixture.OperatorToken)).Status == 200;
        await UntilAsync(HasStartedAsync, "the first server has started");

        Assert.Matches($@"\b{missing}\b.*run version 0\.5\.0", FindReport());
        Assert.Equal(503, (await api.GetAsync("/health/ready", token: null)).Status);
        foreach (string path in (string[])["/v1/config/app/1s/colour", "/v1/config/app/1s/colour?consistency=serializable"])
        {
            (int status, byte[] body) = await api.GetAsync(path, token: null);
            Assert.True(status == 503, Encoding.UTF8.GetString(body));
        }
        Assert.Equal(cluster.Fixture.Level, await api.ReadLevelAsync());
    }

    private static async Task AssertRaiseCompletesAsync(FixtureCluster cluster)
    {
        await cluster.ReadyAsync();
        await FixtureAssert.IsUnconfirmedAsync(cluster.Fixture, cluster.Urls[0]);
        await FixtureAssert.HasAllDataAsync(cluster.Fixture, cluster.Urls[0]);
        await FixtureAssert.PassesLockToWaiterAsync(cluster.Urls[0]);
    }

    /// <summary>Starts all processes, and kills them up to 10 ms after a database shows the seed's step.</summary>
    private async Task StartAndKillAsync(FixtureCluster cluster, int seed)
    {
        (string column, int growth) = Steps[seed % Steps.Length];
        int delay = new Random(seed).Next(10);
        output.WriteLine($"Seed {seed} kills {delay} ms after {column} has grown by {growth}.");
        FixtureDatabase database = cluster.PeerDatabases.First();
        long before = await database.QueryAsync($"SELECT max({(column == "commit_index" ? "last_index" : column)}) FROM coordinator.peer");

        Process[] processes = cluster.Fixture.IsApplication
            ? [cluster.StartApplicationProcess()]
            : [.. cluster.Fixture.Servers.Select(server => Process.GetProcessById(cluster.StartProcess(server).Pid))];
        try
        {
            await database.ExecuteAsync(
                $"DO $$ BEGIN WHILE (SELECT max({column}) FROM coordinator.peer) < {before + growth} LOOP COMMIT; PERFORM pg_sleep(0.002); END LOOP; END $$");
            await Task.Delay(delay);
        }
        finally
        {
            Array.ForEach(processes, process => process.Kill());
            await Task.WhenAll(processes.Select(process => process.WaitForExitAsync()));
            Array.ForEach(processes, process => process.Dispose());
        }
    }
}
