using Coordinator.Grains.Groups;
using Coordinator.Peers.Storage.Connections;
using Coordinator.Peers.Storage.Schema;
using Npgsql;
using Orleans.Runtime;

namespace Coordinator.Grains.Ownership;

/// <summary>Evidence that a silo of an Orleans cluster uses the database.</summary>
/// <param name="Heartbeat">The counter of a claim, or null if only the peer directory lists the silo.</param>
internal sealed record DatabaseUsageClaim(string Cluster, string Silo, int? Heartbeat);

/// <summary>
/// Stores the claims of <see cref="DatabaseOwnership"/>, one per silo. Invariant: all claims name the same cluster.
/// </summary>
/// <remarks>
/// The claims are rows of <c>grain_state</c>, so they need no schema change. Each transaction uses one table, because
/// it could otherwise deadlock with a test tool that truncates all tables.
/// </remarks>
internal sealed class DatabaseOwnershipTable(ConnectionSource tables, string clusterId, SiloAddress silo)
{
    /// <summary>A query whose result changes with each renewal of a claim, and is null without claims.</summary>
    public const string RenewalsSql = $"SELECT sum(version) FROM {Table} WHERE service = {Service}";

    private const string Table = "coordinator_orleans.grain_state";
    private const string Service = "'coordinator.owner'";
    private const string OwnClaim = $"service = {Service} AND grain_type = $1 AND key_text = $2";
    private const long AdvisoryLock = 0x436f_6f72_644f_776e;

    public string Cluster => clusterId;

    private string Address => silo.ToParsableString();

    public Task<List<DatabaseUsageClaim>> ReadClaimsAsync() => ReadAsync($"SELECT grain_type, key_text, version FROM {Table} WHERE service = {Service}");

    public Task<List<DatabaseUsageClaim>> ReadDirectoryAsync() =>
        ReadAsync($"SELECT DISTINCT cluster, silo, NULL::integer FROM coordinator_orleans.activation WHERE provider = '{OrleansGroups.ProviderName}'");

    /// <summary>Returns the heartbeats of a cluster's members, or null if its membership is stored elsewhere.</summary>
    public Task<string?> ReadHeartbeatsAsync(string cluster) =>
        ExecuteAsync("SELECT sum(extract(epoch FROM alive_at))::text FROM coordinator_orleans.member WHERE deployment = $1", cluster);

    /// <summary>Returns a value that changes with each write of a peer, or null if the database has no peers.</summary>
    public async Task<string?> ReadPeerWritesAsync() => await ExecuteAsync("SELECT to_regclass('coordinator.peer')::text") is null
        ? null
        : await ExecuteAsync("SELECT sum(epoch + write_seq)::text FROM coordinator.peer");

    /// <summary>Deletes the row of a failed silo, unless the silo has renewed its claim since the read.</summary>
    public Task DeleteAsync(DatabaseUsageClaim user) => user.Heartbeat is { } heartbeat
        ? ExecuteAsync($"DELETE FROM {Table} WHERE {OwnClaim} AND version = $3", user.Cluster, user.Silo, heartbeat)
        : ExecuteAsync("DELETE FROM coordinator_orleans.activation WHERE cluster = $1 AND silo = $2", user.Cluster, user.Silo);

    /// <summary>Returns whether a claim was renewed recently.</summary>
    public async Task<bool> WasRenewedWithinAsync(DatabaseUsageClaim claim, TimeSpan time) => await ExecuteAsync(
        $"SELECT key_text FROM {Table} WHERE {OwnClaim} AND payload > {TimeSql("now() - $3")}", claim.Cluster, claim.Silo, time) is not null;

    /// <summary>Returns whether application instances that communicate through the database run the peers.</summary>
    /// <remarks>The row names no primary instance during a handover, and after the last instance has stopped.</remarks>
    public async Task<bool> HasPrimaryInstanceAsync(TimeSpan timeout) =>
        await ExecuteAsync("SELECT coalesce(address::text, '') FROM coordinator_orleans.instance_keeper") is { } primary
        && await ExecuteAsync(
            "SELECT '' FROM coordinator_orleans.instance_key WHERE hash = 'primary' AND seen_at > now() - $1",
            primary.Length > 0 ? timeout : timeout / 5) is not null;

    /// <summary>Creates or renews the claim of this silo.</summary>
    /// <param name="members">The other silos of this cluster, because another cluster can have the same ID.</param>
    /// <returns>False if another cluster has a claim.</returns>
    public async Task<bool> TryClaimAsync(params IEnumerable<SiloAddress> members)
    {
        string[] known = [Address, .. members.Select(member => member.ToParsableString())];
        await using NpgsqlConnection connection = await tables.OpenConnectionAsync();
        await using NpgsqlBatch batch = ConnectionSource.CreateBatch(connection);
        batch.BatchCommands.Add(new(TableLockDeadlockGuard.WaitForAdvisoryLockSql(AdvisoryLock)));
        batch.BatchCommands.Add(new(
            $"""
            INSERT INTO {Table} AS claim (service, grain_type, key0, key1, key_text, version, payload)
            SELECT {Service}, $1, 0, 0, $2, 0, {TimeSql("now()")}
            WHERE (SELECT bool_and(grain_type = $1) AND bool_or(key_text = ANY($3)) FROM {Table} WHERE service = {Service}) IS NOT FALSE
            ON CONFLICT (service, grain_type, key0, key1, key_text) DO UPDATE SET version = claim.version + 1, payload = excluded.payload
            """)
        {
            Parameters = { new() { Value = Cluster }, new() { Value = Address }, new() { Value = known } },
        });
        return await tables.ObserveAsync(batch.ExecuteNonQueryAsync()) > 0;
    }

    public Task ReleaseAsync() => ExecuteAsync($"DELETE FROM {Table} WHERE {OwnClaim}", Cluster, Address);

    /// <summary>Formats a time as text that sorts chronologically, because the other payloads are text too.</summary>
    private static string TimeSql(string time) => $"convert_to(to_json(({time}) AT TIME ZONE 'UTC')::text, 'UTF8')";

    private async Task<List<DatabaseUsageClaim>> ReadAsync(string sql)
    {
        await using PooledCommand command = tables.CreateCommand($"{sql} ORDER BY 1, 2");
        await using NpgsqlDataReader row = await command.ExecuteReaderAsync();
        List<DatabaseUsageClaim> users = [];
        while (await row.ReadAsync())
            users.Add(new DatabaseUsageClaim(row.GetString(0), row.GetString(1), row[2] as int?));
        return users;
    }

    private async Task<string?> ExecuteAsync(string sql, params object[] values)
    {
        await using PooledCommand command = tables.CreateCommand(sql);
        foreach (object value in values)
            command.Parameters.Add(new NpgsqlParameter { Value = value });
        return await command.ExecuteScalarAsync() as string;
    }
}
