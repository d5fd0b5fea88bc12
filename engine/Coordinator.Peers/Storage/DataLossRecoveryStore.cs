using Coordinator.Grains.Storage;
using Coordinator.Replica.Storage;
using Npgsql;

namespace Coordinator.Peers.Storage;

/// <summary>Replaces the rows of a peer whose database was rolled back.</summary>
/// <remarks>
/// Invariants: the replacement is one transaction, and succeeds only if the rows are unchanged since the caller loaded
/// them. The new epoch exceeds every possible earlier epoch, so all reads and writes of earlier activations fail.
/// </remarks>
internal static class DataLossRecoveryStore
{
    private const long FirstSnapshotId = 1;

    /// <summary>Replaces the peer's rows.</summary>
    /// <param name="before">The peer as the current activation loaded it.</param>
    /// <param name="renewed">
    /// The peer's new state. Its snapshot index exceeds all earlier indexes and is also used as the new epoch.
    /// </param>
    /// <returns>
    /// <see langword="false"/> if another activation has taken over, in which case nothing was changed.
    /// </returns>
    public static async Task<bool> ReplaceAsync(NpgsqlConnection connection, LoadedPeer before, NewPeer renewed)
    {
        PeerKey key = renewed.Key;
        long epoch = renewed.SnapshotIndex;
        int chunks = SnapshotPointer.ChunksOf(renewed.SnapshotData.Length);
        SnapshotPointer pointer = new(epoch, FirstSnapshotId, renewed.SnapshotIndex, renewed.SnapshotTerm, chunks, renewed.SnapshotData.Length);
        await using NpgsqlTransaction transaction = await connection.BeginAsync();
        await TableLockDeadlockGuard.ShareAllAsync(connection);
        await using (NpgsqlCommand replace = new(
            """
            UPDATE coordinator.peer SET
                storage_id = $6, identity_checksum = $7, epoch = $8, owner = '', activation = $9, write_seq = 0,
                term = $10, vote = $11, commit_index = $12, checksum = $13, last_index = $14, log_checksum = $15,
                snapshot_epoch = $16, snapshot_id = $17, snapshot_index = $18, snapshot_term = $19, snapshot_chunks = $20, snapshot_bytes = $21,
                snapshot_checksum = $22, sightings = ''
            WHERE group_id = $1 AND peer_id = $2 AND storage_id = $3 AND epoch = $4 AND write_seq = $5
            """,
            connection))
        {
            replace.Parameters.With(key.Group).With(key.Peer.Value).With(before.StorageId).With(before.Epoch).With(before.WriteSeq)
                .With(renewed.StorageId).With(RowChecksums.Identity(key, renewed.StorageId)).With(epoch).With(Guid.NewGuid())
                .With(renewed.HardState.Term.Value).With(renewed.HardState.Vote.Value).With(renewed.HardState.Commit)
                .With(RowChecksums.State(key, 0, renewed.HardState))
                .With(renewed.SnapshotIndex).With(RowChecksums.Log(key, renewed.SnapshotIndex))
                .With(pointer.Epoch).With(pointer.Id).With(pointer.Index).With(pointer.Term.Value)
                .With(pointer.Chunks).With(pointer.Bytes).With(RowChecksums.Snapshot(key, pointer));
            if (await replace.ExecuteNonQueryAsync() == 0)
                return false;
        }
        foreach (string table in await LogTableSelector.ReadNamesAsync(connection))
        {
            await using NpgsqlCommand clear = new($"DELETE FROM coordinator.{table} WHERE group_id = $1 AND peer_id = $2", connection);
            clear.Parameters.With(key.Group).With(key.Peer.Value);
            await clear.ExecuteNonQueryAsync();
        }
        for (int chunk = 0; chunk < chunks; chunk++)
        {
            await SnapshotChunkStore.WriteAsync(
                connection, key, pointer.Epoch, pointer.Id, chunk, SnapshotChunkStore.Slice(renewed.SnapshotData, chunk));
        }
        await transaction.CommitAsync();
        return true;
    }
}
