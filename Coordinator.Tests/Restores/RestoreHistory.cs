using Coordinator.Contracts;
using Coordinator.Tests.Postgres;
using Npgsql;

namespace Coordinator.Tests.Restores;

public enum DatabaseEvent
{
    Restart,
    Switchover,

    /// <summary>The rows get a new origin while the cluster runs.</summary>
    Repack,
    PointInTimeRestore,

    /// <summary>A restore that keeps the server's identifier and timeline.</summary>
    DiskRestore,
    DumpRestore,

    /// <summary>A <see cref="DiskRestore"/> to a backup from which a shared database has recovered before.</summary>
    RepeatedRestore,
}

/// <summary>
/// Applies events to all databases of a cluster. After each event, it checks that no lease has a second holder, that
/// tokens increase, and that the service is interrupted only as documented.
/// </summary>
internal sealed class RestoreHistory(PostgresServer server, RestorableCluster cluster)
{
    private string _held = "";
    private long _token;
    private int _leases;

    private enum Result
    {
        Continues,
        Recovers,
        IsQuarantined,
        HasSecondHolder,
    }

    public async Task StartAsync()
    {
        Assert.True(await cluster.StartAsync());
        await GrantAsync();
    }

    /// <returns>Whether the cluster can take another event.</returns>
    public async Task<bool> ApplyAsync(DatabaseEvent happening, bool keepsFolders)
    {
        if (happening == DatabaseEvent.Repack)
            await RepackAsync();
        await cluster.StopAsync();
        if (happening == DatabaseEvent.Switchover)
            await server.StartNewTimelineAsync();
        else if (happening >= DatabaseEvent.PointInTimeRestore)
            await LoseGrantAsync(happening);
        if (!keepsFolders)
            cluster.LoseFolders();

        Result result = await cluster.StartAsync() ? await ProbeAsync() : Result.IsQuarantined;
        Assert.Equal(Expect(happening, keepsFolders), result);
        if (result == Result.IsQuarantined)
            return false;
        await GrantAsync();
        return true;
    }

    /// <summary>Promotes a standby while the cluster runs.</summary>
    public async Task FailOverAsync(bool losesWrites)
    {
        if (losesWrites)
        {
            await server.BackUpDiskAsync();
            await GrantAsync();
        }
        await (losesWrites ? server.RestoreDiskAsync(startsNewTimeline: true) : server.StartNewTimelineAsync());
        Assert.Equal(losesWrites ? Result.Recovers : Result.Continues, await ProbeAsync());
        await GrantAsync();
        Assert.True(await cluster.SettleAsync());
    }

    /// <summary>Reverts the disk to one backup twice while the cluster runs.</summary>
    public async Task RevertTwiceAsync()
    {
        await server.BackUpDiskAsync();
        for (int restores = 0; restores < 2; restores++)
        {
            await GrantAsync();
            await server.RestoreDiskAsync(startsNewTimeline: false, keepsBackup: true);
            Assert.Equal(Result.Recovers, await ProbeAsync());
        }
    }

    /// <summary>Stops the cluster, loses its folders, and reverts the disk to a snapshot from while it ran.</summary>
    public async Task RevertToHotSnapshotAsync()
    {
        await server.BackUpDiskAsync();
        await GrantAsync();
        await cluster.StopAsync();
        await server.RestoreDiskAsync(startsNewTimeline: false);
        cluster.LoseFolders();

        Assert.True(await cluster.StartAsync());
        Assert.Equal(Result.Recovers, await ProbeAsync());
    }

    /// <summary>Stops the cluster while its database is down, so that no host can record its stop.</summary>
    public async Task StopDuringOutageAsync()
    {
        await server.KillAsync();
        await cluster.StopAsync();
        await server.StartAsync();

        Assert.True(await cluster.StartAsync());
        Assert.Equal(Result.Continues, await ProbeAsync());
    }

    // The table under "Verdicts" in storage.md. The only second holder is the one that guarantees.md lists.
    private Result Expect(DatabaseEvent happening, bool keepsFolders) => happening switch
    {
        DatabaseEvent.Restart or DatabaseEvent.Repack => Result.Continues,
        DatabaseEvent.DiskRestore or DatabaseEvent.RepeatedRestore when !keepsFolders => Result.HasSecondHolder,
        _ when cluster.IsApplication => Result.Recovers,
        DatabaseEvent.Switchover when keepsFolders => Result.Continues,
        DatabaseEvent.Switchover or DatabaseEvent.PointInTimeRestore when cluster.IsShared => Result.Recovers,
        DatabaseEvent.DumpRestore when cluster.IsSinglePeer && !keepsFolders => Result.Recovers,
        _ => Result.IsQuarantined,
    };

    private async Task<Result> ProbeAsync()
    {
        CommandResult second = await cluster.AcquireAsync(_held);
        if (second.Error == ErrorCode.GrantsHeldBack)
        {
            await EndGracePeriodAsync();
            return Result.Recovers;
        }
        if (second.Outcome == Outcome.NotAcquired)
            return Result.Continues;
        Assert.Equal((ErrorCode.Ok, Outcome.Granted), (second.Error, second.Outcome));
        Assert.True(second.Token > _token, $"Token {second.Token} follows token {_token}.");
        return Result.HasSecondHolder;
    }

    private Task<CommandResult> EndGracePeriodAsync() => cluster.ExecuteAsync(new Command { EndHoldBack = new EndHoldBack() });

    private async Task GrantAsync()
    {
        CommandResult grant = await cluster.AcquireAsync(_held = $"lease-{++_leases}");

        // A restart of the database under running hosts is followed by a short grace period.
        if (grant.Error == ErrorCode.GrantsHeldBack)
        {
            await EndGracePeriodAsync();
            grant = await cluster.AcquireAsync(_held);
        }

        Assert.Equal((ErrorCode.Ok, Outcome.Granted), (grant.Error, grant.Outcome));
        Assert.True(grant.Token > _token, $"Token {grant.Token} follows token {_token}.");
        _token = grant.Token;
    }

    private async Task LoseGrantAsync(DatabaseEvent restore)
    {
        string[] dumps = restore == DatabaseEvent.DumpRestore ? await Task.WhenAll(cluster.Databases.Select(name => server.DumpAsync(name))) : [];
        if (dumps.Length == 0)
            await server.BackUpDiskAsync();
        if (restore == DatabaseEvent.RepeatedRestore && cluster.IsShared)
        {
            await server.RestoreDiskAsync(startsNewTimeline: true, keepsBackup: true);
            foreach (string marker in cluster.MarkerFiles)
                File.Delete(marker);
            Assert.True(await cluster.StartAsync());
            Assert.Equal(Result.Recovers, await ProbeAsync());
            await GrantAsync();
        }
        else
        {
            await StartAsync();
        }
        await cluster.StopAsync();
        if (dumps.Length == 0)
            await server.RestoreDiskAsync(startsNewTimeline: restore == DatabaseEvent.PointInTimeRestore);
        foreach ((string database, string dump) in cluster.Databases.Zip(dumps))
            await server.RestoreAsync(database, dump, "--clean");
    }

    // Like pg_repack, the updates give the rows new transaction IDs without interrupting a connection.
    private async Task RepackAsync()
    {
        foreach (string database in cluster.Databases)
        {
            await using NpgsqlConnection connection = await server.ConnectAsync(database);
            await using NpgsqlCommand rewrite = new(
                """
                BEGIN; LOCK coordinator_orleans.peer_witness;
                UPDATE coordinator.cluster SET groups = groups; UPDATE coordinator_orleans.peer_witness SET lsn = lsn; COMMIT
                """,
                connection);
            await rewrite.ExecuteNonQueryAsync();
        }
    }
}
