using Coordinator.Contracts;
using Coordinator.Tests.Peers;
using Coordinator.Tests.Postgres;
using Google.Protobuf;

namespace Coordinator.Tests.Restores;

/// <summary>Reverts the data folders together with the databases, so that no later record remains.</summary>
[Trait("Category", "Long")]
public sealed class RevertedMachineTests(PostgresServer server) : IClassFixture<PostgresServer>
{
    [Theory]
    [InlineData(RestoreHost.Embedded)]
    [InlineData(RestoreHost.OrleansShared)]
    [InlineData(RestoreHost.Cluster)]
    public async Task Tokens_IDs_and_revisions_increase_and_a_watcher_learns_of_the_loss(RestoreHost host)
    {
        await using RestorableCluster cluster = new(server, host);
        await cluster.StartAsync();
        await IssueNumbersAsync(cluster);
        await cluster.StopAsync();
        await server.BackUpDiskAsync();
        cluster.BackUpFolders();
        await cluster.StartAsync();
        (long Token, long Session, long Revision) lost = await IssueNumbersAsync(cluster);
        await cluster.StopAsync();
        await server.RestoreDiskAsync(startsNewTimeline: false);
        cluster.RestoreFolders();

        Assert.True(await cluster.StartAsync());

        (long Token, long Session, long Revision) next = await IssueNumbersAsync(cluster);
        Assert.True(next.Token > lost.Token && next.Session > lost.Session && next.Revision > lost.Revision, $"{next} follows {lost}.");
        Assert.Equal(ErrorCode.Compacted, await WatchAsync(cluster, lost.Revision + 1));
        Assert.Equal((ErrorCode.RolledBack, ErrorCode.Ok), (await ReadAsync(lost.Token), await ReadAsync(cluster.Gateway.GetStatus().PublicIndex)));

        async Task<ErrorCode> ReadAsync(long seen) =>
            (await SilosInMemory.QueryAsync(cluster.Gateway, new Query { ListConfig = new ListConfig(), SeenIndex = seen })).Error;
    }

    [Theory]
    [InlineData(RestoreHost.ApplicationThroughDatabase)]
    [InlineData(RestoreHost.ApplicationDirect)]
    [InlineData(RestoreHost.EmbeddedSinglePeer)]
    [InlineData(RestoreHost.OrleansSeparate)]
    [Trait("Category", "Extended")]
    public Task The_numbers_also_increase_in_the_other_hosts(RestoreHost host) => Tokens_IDs_and_revisions_increase_and_a_watcher_learns_of_the_loss(host);

    [Fact]
    public async Task A_restart_without_the_database_skips_no_revision()
    {
        await using RestorableCluster cluster = new(server, RestoreHost.EmbeddedSinglePeer);
        await cluster.StartAsync();
        long before = (await IssueNumbersAsync(cluster)).Revision;
        await cluster.StopAsync();

        await cluster.StartAsync();

        Assert.Equal(before + 1, (await IssueNumbersAsync(cluster)).Revision);
    }

    [Fact]
    public async Task After_a_detected_restore_a_lease_waits_for_its_own_TTL_and_the_status_shows_that()
    {
        await using RestorableCluster cluster = new(server, RestoreHost.EmbeddedSinglePeer);
        await cluster.StartAsync();
        await cluster.StopAsync();
        await server.BackUpDiskAsync();
        await server.RestoreDiskAsync(startsNewTimeline: true);
        cluster.LoseFolders();
        await cluster.StartAsync();

        Assert.Equal(ErrorCode.GrantsHeldBack, (await cluster.AcquireAsync("lease")).Error);

        await UntilAsync(() => cluster.Gateway.GetStatus().LongTtlsHeldBackUntil is not null, () => "the status shows the delay");
        Assert.InRange((cluster.Gateway.GetStatus().LongTtlsHeldBackUntil!.Value - DateTimeOffset.UtcNow).TotalMinutes, 13, 16);
        await cluster.ExecuteAsync(new Command { EndHoldBack = new EndHoldBack() });
        Assert.Equal(Outcome.Granted, (await cluster.AcquireAsync("lease")).Outcome);
    }

    private static async Task<(long Token, long Session, long Revision)> IssueNumbersAsync(RestorableCluster cluster)
    {
        CommandResult lease = await cluster.AcquireAsync($"{Guid.NewGuid()}");
        CreateSession create = new() { TtlUs = 10_000_000, Nonce = ByteString.CopyFrom(Guid.NewGuid().ToByteArray()) };
        CommandResult session = await cluster.ExecuteAsync(new Command { CreateSession = create });
        CommandResult put = await cluster.ExecuteAsync(new Command { PutConfig = new PutConfig { Key = "key" } });
        Assert.All([lease, session, put], result => Assert.Equal(ErrorCode.Ok, result.Error));
        return (lease.Token, session.SessionId, put.Revision);
    }

    private static async Task<ErrorCode> WatchAsync(RestorableCluster cluster, long fromRevision)
    {
        Watch watch = new() { Config = new WatchConfig { Key = "key", FromRevision = fromRevision } };
        return (await cluster.Gateway.WatchAsync(watch, CancellationToken.None).FirstAsync()).Error;
    }
}
