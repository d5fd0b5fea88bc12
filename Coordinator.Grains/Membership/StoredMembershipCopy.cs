using Coordinator.Grains.Tables;
using Coordinator.Peers.Storage.Connections;
using Npgsql;

namespace Coordinator.Grains.Membership;

/// <summary>One database's copy of the membership register, and the heartbeats in that database.</summary>
/// <param name="Payload">The serialized copy, which is empty if the row is missing.</param>
/// <param name="Heartbeats">The heartbeats by silo address.</param>
/// <param name="IsRenewed">Whether the statement that read the copy also renewed a heartbeat.</param>
internal sealed record StoredMembershipCopy(byte[] Payload, Dictionary<string, DateTime> Heartbeats, bool IsRenewed)
{
    /// <summary>An SQL condition for the copy's row in <c>grain_state</c>.</summary>
    public const string RowSql = "service = $1 AND grain_type = 'coordinator.membership'";

    private static readonly string ReadSql = SelectSql(isRenewed: "false");
    private static readonly string RenewAndReadSql = $"WITH renewed AS ({AdoNetMembershipTableSealer.RenewSql}) {SelectSql("EXISTS (TABLE renewed)")}";

    public static async Task<StoredMembershipCopy> ReadAsync(MembershipDatabase database, string cluster) =>
        (await database.QueryAsync(ReadSql, Of, cluster))[0];

    /// <summary>Reads the copy, and renews the silo's heartbeat if the database has the silo's row.</summary>
    public static async Task<StoredMembershipCopy> RenewAndReadAsync(MembershipDatabase database, string cluster, SiloMembershipRow own)
    {
        StoredMembershipCopy stored = (await database.QueryAsync(RenewAndReadSql, Of, AdoNetMembershipTableSealer.RenewValues(cluster, own)))[0];

        // A statement does not see its own update.
        if (stored.IsRenewed)
            stored.Heartbeats[own.Silo] = own.AliveAt;
        return stored;
    }

    private static string SelectSql(string isRenewed) =>
        $"""
        SELECT coalesce((SELECT payload FROM coordinator_orleans.grain_state WHERE {RowSql}), ''),
            coalesce(array_agg({AdoNetMembershipTableSealer.SiloSql}), ARRAY[]::text[]), coalesce(array_agg(alive_at), ARRAY[]::timestamptz[]), {isRenewed}
        FROM ({MemberRowLookup.All("$1")}) AS listed
        """;

    private static StoredMembershipCopy Of(NpgsqlDataReader row) =>
        new(row.GetFieldValue<byte[]>(0), row.GetFieldValue<string[]>(1).Zip(row.GetUtcTimes(2)).ToDictionary(), row.GetBoolean(3));
}
