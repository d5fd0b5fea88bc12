using Coordinator.Client;
using Coordinator.Contracts;
using Coordinator.Peers.Startup;
using Coordinator.Tests.Contracts;
using Npgsql;

namespace Coordinator.Tests.EndToEnd;

/// <summary>Saves a two-group cluster and restores it onto three new servers, all as real processes.</summary>
[Collection(ClusterProcessCollection.Name)]
[Trait("Category", "Long")]
[Trait("Category", "Extended")]
[Trait("Category", "Processes")]
public sealed class RestoredClusterTests : IDisposable
{
    private const int Groups = 2;
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(60);
    private static readonly string[] Spaces = [.. Enumerable.Range(0, Groups).Select(group => NamespacesByGroup.In(group, Groups))];

    private readonly TestSiloFolder _files = new();

    private string Early => Path.Combine(_files.Folder, "early");

    private string Late => Path.Combine(_files.Folder, "late");

    public void Dispose() => _files.Dispose();

    [Fact]
    public async Task A_cluster_restore_completes_after_mismatched_snapshot_files_and_a_killed_server()
    {
        Known[] known = await SaveAsync();
        var cluster = new RunningCluster { Args = silo => Restoring(silo == 2 ? Early : Late) };
        try
        {
            // Server c is given different snapshot files than servers a and b, so no server bootstraps the cluster.
            foreach (int silo in RunningCluster.All)
                cluster.Start(silo);
            await cluster.Silo(0).WroteAsync("Server c is set to restore group 0 from the file");
            await cluster.Silo(2).WroteAsync("Server a is set to restore group 0 from the file");
            await cluster.Silo(2).StopAsync();

            // Kill server b while it writes its restored peers to its database. A table lock delays that write until
            // the other servers have written theirs.
            cluster.Args = _ => Restoring(Late);
            await using (NpgsqlConnection connection = await cluster.Home(1).ConnectAsync())
            {
                await using var all = new NpgsqlCommand("BEGIN; LOCK TABLE coordinator.peer IN ACCESS EXCLUSIVE MODE", connection);
                await all.ExecuteNonQueryAsync();
                await cluster.Start(2).ReadyAsync();
                await using CoordinatorClient client = Client(cluster.Urls[0]);
                CoordinatorException duringGracePeriod = await Assert.ThrowsAnyAsync<CoordinatorException>(
                    () => client.Locks.TryAcquireAsync(Spaces[0] + "/lock"));
                Assert.Equal(ErrorCode.GrantsHeldBack, duringGracePeriod.Code);
                await using var waiting = new NpgsqlCommand("SELECT count(*) FROM pg_locks WHERE NOT granted", connection);
                await UntilAsync(async () => await waiting.ExecuteScalarAsync() is > 0L, "the second server is storing its peers");
                await cluster.KillAsync(1);
            }
            await cluster.Start(1).ReadyAsync();

            // Run this check now, during the grace period in which the restored cluster grants no locks.
            await RejectedAsync(cluster, silo: 2);
            foreach (int silo in RunningCluster.All)
                await CheckAsync(cluster.Urls[silo], known);
        }
        finally
        {
            await cluster.DisposeAsync();
        }
    }

    private static string[] Restoring(string folder) =>
        [$"--Coordinator:Groups={Groups}", "--restore", folder, "--hold-back", "20s"];

    /// <summary>Asserts that a server of the restored cluster rejects a second restore.</summary>
    private static async Task RejectedAsync(RunningCluster cluster, int silo)
    {
        await cluster.Silo(silo).StopAsync();
        SiloProcess again = cluster.Start(silo);
        Assert.Equal((int)ExitCode.GroupNotStarted, await again.ExitAsync());
        Assert.Contains("start without --restore", again.Output, StringComparison.OrdinalIgnoreCase);
        cluster.Args = _ => [$"--Coordinator:Groups={Groups}"];
        await cluster.Start(silo).ReadyAsync();
    }

    private async Task<Known[]> SaveAsync()
    {
        var cluster = new RunningCluster { Args = _ => [$"--Coordinator:Groups={Groups}"] };
        try
        {
            await cluster.InitializeAsync();
            await SaveAsync(cluster, Early);
            await using CoordinatorClient client = Client(cluster.Urls);
            List<Known> known = [];
            foreach (string space in Spaces)
            {
                ConfigRevision put = await client.Configuration.PutAsync(space + "/colour", $"blue {space}");
                LockHandle held = await client.Locks.AcquireAsync(space + "/lock", WaitTimeout);
                known.Add(new Known(space, put.Revision, held.FencingToken));
            }
            await SaveAsync(cluster, Late);
            return [.. known];
        }
        finally
        {
            await cluster.DisposeAsync();
        }
    }

    private static Task<string> SaveAsync(RunningCluster cluster, string folder) =>
        OperatorProgram.RunAsync(ExitCode.Stopped, "snapshot", "save", folder, "--all", "--url", cluster.Urls[1]);

    private static async Task CheckAsync(string url, Known[] known)
    {
        await using CoordinatorClient client = Client(url);
        foreach (Known one in known)
        {
            Assert.Equal($"blue {one.Space}", (await client.Configuration.GetAsync(one.Space + "/colour"))?.GetString());
            Assert.True((await client.Configuration.PutAsync(one.Space + "/after", "x")).Revision > one.Revision);
            await using LockHandle held = await client.Locks.AcquireAsync(one.Space + "/lock", WaitTimeout);
            Assert.True(held.FencingToken > one.Token);
        }
    }

    /// <summary>Creates a client whose session TTL is shorter than the grace period after the restore.</summary>
    private static CoordinatorClient Client(params string[] urls) => new(new CoordinatorClientOptions
    {
        Endpoints = urls,
        SessionTtl = TimeSpan.FromSeconds(8),
        RequestTimeout = WaitTimeout,
    });

    /// <summary>The revision and fencing token that a group issued before its snapshot was saved.</summary>
    private sealed record Known(string Space, long Revision, long Token);
}
