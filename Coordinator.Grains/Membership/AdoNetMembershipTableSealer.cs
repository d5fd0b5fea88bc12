using Coordinator.Grains.Tables;
using Coordinator.Peers.Storage.Connections;
using Npgsql;
using Orleans.Runtime;
using MemberStatus = Orleans.Runtime.SiloStatus;

namespace Coordinator.Grains.Membership;

/// <summary>
/// Seals and reuses the tables of Orleans' ADO.NET membership provider. Sealed tables no longer define the membership.
/// Their rows carry the heartbeats, and Orleans clients still find the gateways in them.
/// </summary>
/// <remarks>
/// Invariant: the provider cannot change a sealed table. Sealing stores version <c>v</c> as <c>-2(v + 1)</c>, and a
/// constraint rejects the odd number that the provider would write next.
/// </remarks>
internal static class AdoNetMembershipTableSealer
{
    /// <summary>An SQL expression for the parsable address of a row's silo.</summary>
    public const string SiloSql = "address || ':' || port || '@' || generation";

    /// <summary>Returns whether the cluster uses generated keys, or no row if that is undecided.</summary>
    public const string KeyDecisionSql = "SELECT QueryText::boolean FROM coordinator_orleans.OrleansQuery WHERE QueryKey = 'CoordinatorAutomaticKeys'";

    private const string Constraint = "membership_has_moved_upgrade_this_server";

    /// <summary>Updates only the heartbeat in a silo's own row, and returns no row if that row is outdated.</summary>
    public static string RenewSql { get; } =
        $"""
        UPDATE coordinator_orleans.member SET alive_at = greatest(alive_at, $6)
        WHERE ctid = {MemberRowLookup.PlaceOf("$1", "$2", "$3", "$4")} AND status = $5
        RETURNING set_config('synchronous_commit', 'off', true)
        """;

    public static async Task<bool> IsSealedAsync(ConnectionSource tables, string cluster, CancellationToken cancellationToken)
    {
        await using PooledCommand read = tables.CreateCommand("SELECT version < 0 FROM coordinator_orleans.membership WHERE deployment = $1");
        read.Parameters.Add(new NpgsqlParameter { Value = cluster });
        return await read.ExecuteScalarAsync(cancellationToken) is true;
    }

    public static async Task SealAsync(MembershipDatabase database, string cluster)
    {
        await database.ExecuteAsync(
            $"""
            DO $$ BEGIN
                SET LOCAL lock_timeout = '200ms';
                IF NOT EXISTS (SELECT FROM pg_constraint WHERE conname = '{Constraint}') THEN
                    ALTER TABLE coordinator_orleans.membership ADD CONSTRAINT {Constraint} CHECK (version >= 0 OR version % 2 = 0);
                END IF;
            END $$
            """);
        await database.ExecuteAsync(
            """
            UPDATE coordinator_orleans.membership SET version = -2 * (version + 1) WHERE deployment = $1 AND version >= 0
            RETURNING set_config('synchronous_commit', 'on', true)
            """,
            cluster);
    }

    /// <summary>Returns the membership at the time of sealing, or <see langword="null"/> if it is not sealed.</summary>
    public static async Task<MembershipRegisterContent?> ReadSealedAsync(MembershipDatabase database, string cluster)
    {
        // Version -2 has no members. It means that a register has existed, and that the rows are only heartbeats.
        List<(int Version, bool UsesKeys, SiloMembershipRow? Member)> rows = await database.QueryAsync(
            $"""
            SELECT version / -2 - 1, coalesce(({KeyDecisionSql}), false), {SiloSql}, name, host, status, proxy_port, started_at, alive_at
            FROM coordinator_orleans.membership m LEFT JOIN coordinator_orleans.member s ON s.deployment = m.deployment AND version < -2
            WHERE m.deployment = $1 AND version < 0
            """,
            row => (row.GetInt32(0), row.GetBoolean(1), row.IsDBNull(2) ? null : new SiloMembershipRow(
                row.GetString(2), row.GetString(3), row.GetString(4), (MemberStatus)row.GetInt32(5), row.GetInt32(6), row.GetUtcTime(7), row.GetUtcTime(8))),
            cluster);
        return rows.Count == 0 ? null : new(rows[0].Version, [.. rows.Select(row => row.Member).OfType<SiloMembershipRow>()], rows[0].UsesKeys);
    }

    /// <summary>Returns the parameters of <see cref="RenewSql"/>.</summary>
    public static object[] RenewValues(string cluster, SiloMembershipRow own)
    {
        SiloAddress silo = SiloAddress.FromParsableString(own.Silo);
        return [cluster, silo.Endpoint.Address.ToString(), silo.Endpoint.Port, silo.Generation, (int)own.Status, own.AliveAt];
    }

    /// <summary>Runs <see cref="RenewSql"/>.</summary>
    /// <returns><see langword="false"/> if the caller must use <see cref="WriteHeartbeatAsync"/> instead.</returns>
    public static async Task<bool> TryRenewHeartbeatAsync(MembershipDatabase database, string cluster, SiloMembershipRow own) =>
        await database.ExecuteAsync(RenewSql, RenewValues(cluster, own)) == 1;

    /// <summary>Writes a silo's own row, and deletes the rows of silos that have left.</summary>
    /// <param name="known">
    /// A recent membership. The row of an unlisted silo stays for an hour, because that silo may have just joined.
    /// </param>
    /// <param name="isVoter">
    /// Whether the database is known to be this cluster's. Otherwise, an unsealed membership in it is left unchanged.
    /// </param>
    public static async Task WriteHeartbeatAsync(
        MembershipDatabase database, string cluster, SiloMembershipRow own, MembershipRegisterContent known, bool isVoter)
    {
        SiloAddress silo = SiloAddress.FromParsableString(own.Silo);
        await database.ExecuteAsync(
            $"""
            WITH ours AS (
                SELECT WHERE $13 OR NOT EXISTS (SELECT FROM coordinator_orleans.membership WHERE deployment = $1 AND version >= 0)),
            sealed AS (
                INSERT INTO coordinator_orleans.membership SELECT $1, -2 FROM ours
                WHERE NOT EXISTS (SELECT FROM coordinator_orleans.membership WHERE deployment = $1 AND version = -2)
                ON CONFLICT (deployment) DO UPDATE SET version = -2),
            gone AS (
                DELETE FROM coordinator_orleans.member USING ours
                WHERE ctid = ANY (ARRAY(SELECT place FROM ({MemberRowLookup.All("$1")}) AS listed)) AND (address, port, generation) <> ($2, $3, $4)
                    AND ({SiloSql} = ANY ($11) OR ({SiloSql} <> ALL ($12) AND alive_at < $10 - interval '1 hour'))),
            by_place AS (
                UPDATE coordinator_orleans.member SET status = greatest(status, $7), alive_at = greatest(alive_at, $10) FROM ours
                WHERE ctid = {MemberRowLookup.PlaceOf("$1", "$2", "$3", "$4")} RETURNING set_config('synchronous_commit', 'off', true))
            INSERT INTO coordinator_orleans.member AS s (deployment, address, port, generation, name, host, status, proxy_port, started_at, alive_at)
            SELECT $1, $2, $3, $4, $5, $6, $7, $8, $9, $10 FROM ours WHERE NOT EXISTS (TABLE by_place)
            ON CONFLICT (deployment, address, port, generation) DO UPDATE SET status = greatest(s.status, $7), alive_at = greatest(s.alive_at, $10)
            RETURNING set_config('synchronous_commit', 'off', true)
            """,
            cluster, silo.Endpoint.Address.ToString(), silo.Endpoint.Port, silo.Generation, own.Name, own.Host, (int)own.Status, own.ProxyPort,
            own.StartedAt, own.AliveAt, known.Members.Where(one => one.Status == MemberStatus.Dead).Select(one => one.Silo).ToArray(),
            known.Members.Select(one => one.Silo).ToArray(), isVoter);
    }
}
