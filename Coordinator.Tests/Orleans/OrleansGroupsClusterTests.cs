using System.Diagnostics;
using Coordinator.Client;
using Coordinator.Contracts;
using Coordinator.Tests.EndToEnd;
using Npgsql;
using Xunit.Abstractions;

namespace Coordinator.Tests.Orleans;

/// <summary>
/// Tests several groups on three silo processes with the Orleans host. Each test must leave the silos running.
/// </summary>
[Collection(ClusterProcessCollection.Name)]
[Trait("Category", "Long")]
[Trait("Category", "Processes")]
public sealed class OrleansGroupsClusterTests(OrleansGroupsCluster cluster, ITestOutputHelper output)
    : IClassFixture<OrleansGroupsCluster>
{
    // The groups count as idle when the peer table has not been read for this long. PostgreSQL updates its read
    // statistics with a delay of one second.
    private static readonly TimeSpan Unread = TimeSpan.FromSeconds(3);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Trait("Category", "Extended")]
    public async Task Idle_groups_elect_new_leaders_after_the_leader_silo_is_killed_or_paused(bool standsStill)
    {
        string[] keys = [.. Enumerable.Range(0, cluster.Groups).Select(group =>
            Enumerable.Range(0, int.MaxValue).Select(i => $"space{i}/key").First(key => GroupOfName.Of(key, cluster.Groups) == group))];
        // Dispose the client, because its sessions would keep the groups from becoming idle.
        await using (CoordinatorClient client = cluster.Client())
        {
            foreach (string key in keys)
                await client.Configuration.PutAsync(key, "before");
        }
        await UntilAtRestAsync();

        int silo = await cluster.LeadersSiloAsync();
        if (standsStill)
            cluster.Silo(silo).Signal(UnixSignal.Stop);
        else
            await cluster.Silo(silo).KillAsync();
        long struckAt = Stopwatch.GetTimestamp();
        await using CoordinatorClient others = cluster.Client([.. OrleansCluster.All.Where(other => other != silo)]);
        TimeSpan[] served = await Task.WhenAll(keys.Select(async key =>
        {
            await others.Configuration.PutAsync(key, "after");
            return Stopwatch.GetElapsedTime(struckAt);
        }));
        output.WriteLine($"Served after {string.Join(" s, ", served.Order().Select(after => $"{after.TotalSeconds:F1}"))} s.");
        await cluster.UntilElsewhereAsync(silo);
        await cluster.BringBackAsync(silo);
        foreach (string key in keys)
            Assert.Equal("after", await cluster.GetAsync(silo, $"/v1/config/{key}"));
    }

    /// <summary>
    /// Waits until all groups are idle. Active peers read their epochs from the peer table regularly, so the groups are
    /// idle when those reads stop.
    /// </summary>
    private async Task UntilAtRestAsync()
    {
        await using NpgsqlConnection connection = await cluster.ConnectAsync();
        await using var command = new NpgsqlCommand(
            "SELECT coalesce(seq_scan, 0) + coalesce(idx_scan, 0) FROM pg_stat_user_tables WHERE schemaname = 'coordinator' AND relname = 'peer'",
            connection);
        (long Reads, long Since) last = (-1, 0);
        await UntilAsync(
            async () =>
            {
                long reads = (long)(await command.ExecuteScalarAsync())!;
                if (reads != last.Reads)
                    last = (reads, Stopwatch.GetTimestamp());
                return Stopwatch.GetElapsedTime(last.Since) > Unread;
            },
            "no peer reads its epoch from the database");
    }
}

/// <summary>An <see cref="OrleansCluster"/> with eight groups.</summary>
public sealed class OrleansGroupsCluster : OrleansCluster
{
    internal override int Groups => 8;
}
