using System.Diagnostics;
using System.Text.Json;
using Coordinator.Benchmarks.Matrix.Load;
using Coordinator.Client;
using Coordinator.Tests.EndToEnd;
using Coordinator.Tests.Orleans;
using Xunit.Abstractions;

namespace Coordinator.Tests.Upgrade;

/// <summary>
/// Runs silos of the first release and of this build in one cluster, and upgrades and rolls them back one at a time
/// under load. COORDINATOR_UPGRADES sets the number of rounds.
/// </summary>
[Collection(MixedVersionCollection.Name)]
[Trait("Category", "Long")]
[Trait("Category", "Extended")]
[Trait("Category", "Processes")]
public sealed class RollingUpgradeTests(ITestOutputHelper output)
{
    private const string Kept = "kept/through/it/all";

    [UpgradeFact]
    public async Task Rolling_upgrade_and_rollback_of_cluster_silos_loses_nothing()
    {
        string earlier = await EarlierVersionBuild.FirstRelease.FolderAsync();
        RunningCluster cluster = new() { ProgramFolder = earlier };
        try
        {
            await cluster.InitializeAsync();
            await ThereAndBackAsync(earlier, cluster.Urls, async (silo, program) =>
            {
                cluster.ProgramFolder = program;
                await cluster.Silo(silo).StopAsync();
                cluster.Start(silo);
                await cluster.AwaitAllAsync();
                await LeadAsync(cluster, silo);
            });
        }
        finally
        {
            await cluster.DisposeAsync();
        }
    }

    [UpgradeFact]
    public async Task Rolling_upgrade_and_rollback_of_Orleans_silos_loses_nothing()
    {
        string earlier = await EarlierVersionBuild.FirstRelease.FolderAsync();
        OrleansCluster cluster = new() { ProgramFolder = earlier };
        try
        {
            await cluster.InitializeAsync();
            await ThereAndBackAsync(earlier, cluster.Urls, async (silo, program) =>
            {
                cluster.ProgramFolder = program;
                await cluster.Silo(silo).StopAsync();
                cluster.Start(silo);
                await cluster.UntilSpreadAsync(3);
            },
            // Roll back only one silo by default, because Orleans silos restart slowly. The corresponding test of the
            // cluster host already covers rolling back all silos.
            back: TestRunSize.Of("COORDINATOR_UPGRADES", 1) == 1 ? 1 : cluster.Urls.Length);
        }
        finally
        {
            await cluster.DisposeAsync();
        }
    }

    /// <summary>Upgrades and rolls back the silos under load.</summary>
    /// <param name="replace">
    /// Restarts a silo with another build, and completes when all silos are running again.
    /// </param>
    /// <param name="back">The number of silos to roll back, or null for all.</param>
    private async Task ThereAndBackAsync(string earlier, string[] urls, Func<int, string, Task> replace, int? back = null)
    {
        CoordinatorClient Connect() => new(new CoordinatorClientOptions
        {
            Endpoints = urls,
            RequestTimeout = TimeSpan.FromSeconds(60),
            // Use a long TTL, because the client treats its lock as lost if no keep-alive succeeds within this time.
            SessionTtl = TimeSpan.FromSeconds(60),
        });
        await using ChaosWorkloadRunner load = new(Connect, seed: 1, "upgraded", pauseMaxMs: 150);
        await load.StartAsync();
        await using CoordinatorClient holder = Connect(), other = Connect();
        await using LockHandle held = await holder.Locks.AcquireAsync(Kept);

        string present = SiloProcess.ProgramFolder;
        for (int round = 0; round < TestRunSize.Of("COORDINATOR_UPGRADES", 1); round++)
        {
            await ReplaceAsync(present, urls.Length);
            load.NextRound();
            await ReplaceAsync(earlier, back ?? urls.Length);
        }

        Assert.False(held.LostToken.IsCancellationRequested);
        Assert.Null(await other.Locks.TryAcquireAsync(Kept));
        await held.DisposeAsync();
        await using LockHandle next = await other.Locks.AcquireAsync(Kept);
        Assert.True(next.FencingToken > held.FencingToken);
        output.WriteLine(await load.EndAsync());
        TimingAssert.True(load.Ledger.Uncertain == 0, $"Writes with an unknown outcome: {string.Join('\n', load.Ledger.UncertainWrites)}");

        async Task ReplaceAsync(string program, int silos)
        {
            for (int silo = 0; silo < silos; silo++)
            {
                long startedAt = Stopwatch.GetTimestamp();
                load.Gaps.Begin();
                await replace(silo, program);
                await load.ProgressAsync();
                output.WriteLine(
                    $"Silo {silo} {(program == earlier ? "back" : "upgraded")} in {Stopwatch.GetElapsedTime(startedAt).TotalSeconds:F1} s, "
                    + $"longest time without an acknowledged write {load.Gaps.Longest.TotalSeconds:F1} s.");
            }
        }
    }

    /// <summary>
    /// Makes the restarted silo the leader, so that each version is tested as the leader while the followers run the
    /// other version.
    /// </summary>
    internal static async Task LeadAsync(RunningCluster cluster, int silo)
    {
        if (await cluster.LeaderAsync(silo) == silo)
            return;
        JsonElement peer = RunningCluster.Peers(await cluster.StatusAsync(silo))
            .Single(peer => peer.GetProperty("silo").GetString() == RunningCluster.IdOf(silo));
        await using CoordinatorClient client = cluster.Client(silo);
        await client.Cluster.TransferLeadershipAsync(peer.GetProperty("peer").GetInt64());
        Assert.Equal(silo, await cluster.LeaderAsync(silo));
    }
}
