using Coordinator.Replica.Storage;
using Npgsql;

namespace Coordinator.Peers.Storage;

/// <summary>Regularly changes the key of a peer's row, so that an old transaction does not slow writes.</summary>
/// <remarks>
/// An old transaction keeps every version of the row. Whenever a write starts a new page, PostgreSQL's uniqueness check
/// visits all versions that have the same key. From schema 8, the key includes a generation that has no other meaning.
/// <see cref="PeerRowStore"/> ensures that a peer still has only one row.
/// </remarks>
internal static class PeerRowGenerations
{
    private const int WritesPerGeneration = 1024;

    /// <summary>Starts the generations that are due before these writes. Blocks the calling thread.</summary>
    public static void AdvanceIfDue(NpgsqlConnection connection, IReadOnlyList<PeerWrite> writes)
    {
        if (!writes.Any(IsDue))
            return;
        using NpgsqlBatch batch = connection.CreateWrite();
        foreach (PeerWrite write in writes.Where(IsDue))
            batch.BatchCommands.Add(new NpgsqlBatchCommand(SqlOf(write)));
        batch.CountBlocking();
    }

    private static bool IsDue(PeerWrite write) => write.WriteSeq % WritesPerGeneration == 0;

    // Another process can migrate the schema at any time. Like a write, the update waits for no lock, and changes only
    // a row that this activation owns (safety rule 3).
    private static string SqlOf(PeerWrite write) => FormattableString.Invariant(
        $"""
        DO $$ DECLARE wanted_group integer := {write.Key.Group}; wanted_peer bigint := {write.Key.Peer.Value}; BEGIN
            IF EXISTS (SELECT FROM pg_attribute WHERE attrelid = 'coordinator.peer'::regclass AND attname = 'generation') THEN
                UPDATE coordinator.peer SET generation = generation + 1
                WHERE epoch = {write.Epoch} AND ctid = ({PeerRowLookup.Sql("p.ctid", "wanted_group", "wanted_peer")} FOR UPDATE SKIP LOCKED);
            END IF;
        END $$
        """);
}
