using Coordinator.Raft;
using Coordinator.Replica.Storage;
using Npgsql;

namespace Coordinator.Grains.Storage;

/// <summary>
/// Reads a peer's entries from each of the two tables, and makes one log of them (rule 9). Invariant: when a method throws, the list that it
/// fills has verified entries alone, as they were written up to the damage.
/// </summary>
internal static class LogReader
{
    /// <param name="after">Entries up to this index are left out.</param>
    /// <exception cref="CorruptRowException">A row is damaged.</exception>
    public static async Task ReadSingleAsync(NpgsqlConnection connection, PeerKey key, long after, List<Entry> entries)
    {
        await using var command = new NpgsqlCommand(
            """
            SELECT index, term, type, stamp, data, checksum FROM coordinator.log
            WHERE group_id = $1 AND peer_id = $2 AND index > $3 ORDER BY index
            """,
            connection);
        command.Add(key.Group).Add(key.Peer.Value).Add(after);
        await using NpgsqlDataReader reader = await command.ExecuteReaderAsync();
        while (await reader.ReadAsync())
        {
            var entry = new Entry(
                new Term(reader.GetInt64(1)), reader.GetInt64(0), (EntryType)reader.GetInt16(2),
                reader.GetFieldValue<byte[]>(4), reader.GetInt64(3));
            entries.Add(Verified("log", key, entry, reader.GetInt32(5)));
        }
    }

    /// <inheritdoc cref="ReadSingleAsync"/>
    public static async Task ReadBatchedAsync(NpgsqlConnection connection, PeerKey key, long after, List<Entry> entries)
    {
        if (!await LogTables.HasBatchesAsync(connection))
            return;
        await using var command = new NpgsqlCommand(
            """
            SELECT first_index, last_index, data, entries FROM coordinator.log_batch
            WHERE group_id = $1 AND peer_id = $2 AND last_index > $3 ORDER BY last_index
            """,
            connection);
        command.Add(key.Group).Add(key.Peer.Value).Add(after);
        await using NpgsqlDataReader reader = await command.ExecuteReaderAsync();
        while (await reader.ReadAsync())
        {
            LogBatch batch = new(reader.GetInt64(0), reader.GetInt64(1), reader.GetFieldValue<byte[]>(2));
            // Beyond its range a batch may have entries that were replaced, with checksums that are right.
            if (batch.LastIndex - batch.FirstIndex + 1 != reader.GetInt32(3))
                throw new CorruptRowException($"table log_batch, peer {key}, index {batch.FirstIndex}: its range does not fit its number of entries");
            foreach ((Entry entry, int checksum) in batch.Unpack(key))
            {
                if (entry.Index > after)
                    entries.Add(Verified("log_batch", key, entry, checksum));
            }
        }
    }

    /// <exception cref="CorruptRowException">An entry is missing, is there twice, or is one that the peer's row doesn't know.</exception>
    public static void Merge(PeerRow row, List<Entry> single, List<Entry> batched, List<Entry> entries)
    {
        for (int s = 0, b = 0; s < single.Count || b < batched.Count;)
        {
            Entry entry = b == batched.Count || (s < single.Count && single[s].Index < batched[b].Index) ? single[s++] : batched[b++];
            if (entries.Count > 0 && entry.Index <= entries[^1].Index)
            {
                // Nobody can tell which of the two is the log's.
                entries.RemoveAll(earlier => earlier.Index >= entry.Index);
                throw Damaged(row.Key, entry.Index, "stored twice");
            }

            if (entries.Count > 0 && entry.Index != entries[^1].Index + 1)
                throw Damaged(row.Key, entries[^1].Index + 1, "missing");
            entries.Add(entry);
        }

        VerifyEnds(row, entries);
    }

    private static Entry Verified(string table, PeerKey key, Entry entry, int checksum) => checksum == RowChecksums.Entry(key, entry)
        ? entry
        : throw new CorruptRowException($"table {table}, peer {key}, index {entry.Index}: checksum");

    // The log reaches from the snapshot, or before it, to the row's last index: an entry lost at either end is missed
    // too.
    private static void VerifyEnds(PeerRow row, List<Entry> entries)
    {
        long first = entries.Count > 0 ? entries[0].Index : row.Snapshot.Index + 1;
        long last = entries.Count > 0 ? entries[^1].Index : row.Snapshot.Index;
        if (first > row.Snapshot.Index + 1)
        {
            throw Damaged(row.Key, row.Snapshot.Index + 1, $"missing, after the snapshot at {row.Snapshot.Index}");
        }

        if (last < row.LastIndex)
        {
            throw Damaged(row.Key, last + 1, $"missing, the last is {row.LastIndex}");
        }

        if (last > row.LastIndex)
        {
            throw Damaged(row.Key, row.LastIndex + 1, $"unexpected, the last is {row.LastIndex}");
        }
    }

    private static CorruptRowException Damaged(PeerKey key, long index, string what) =>
        new($"table log, peer {key}, index {index}: {what}");
}
