using Coordinator.Grains.Storage;
using Coordinator.Peers;
using Coordinator.Peers.Storage;
using Coordinator.Raft;
using Coordinator.Replica.Storage;
using Microsoft.Extensions.Logging;

namespace Coordinator.Grains;

/// <summary>
/// Detects a database rollback for a Raft group that has only one peer. This durability marker consists of a row in the
/// peer's own database and an optional file on this machine.
/// </summary>
/// <remarks>
/// A restore or failover rolls back both the row and the peer's data. That rollback is still detected, because the
/// server identity in the row no longer matches the actual PostgreSQL server. A rollback of the whole PostgreSQL server
/// does not change the identity, so only the file can reveal it.
/// <para>A second row, with peer ID 0, stores the <see cref="DatabaseMoment.Origin"/> in its <c>system_id</c> column.
/// Earlier server versions never read or overwrite that row. The row therefore needs no schema migration and stays
/// valid while an earlier version runs the peer.</para>
/// </remarks>
/// <param name="folder">The directory of the marker file, or <see langword="null"/> if no file is used.</param>
internal sealed class RenewableDurabilityMarker(DurabilityMarkerTable table, PeerKey key, Guid storageId, string? folder, ILogger log) : IDurabilityMarker
{
    private readonly IDurabilityMarker _row = table.Of(key, storageId);
    private readonly IDurabilityMarker _originRow = table.Of(key with { Peer = PeerId.None }, storageId);
    private readonly DurabilityMarkerFile? _file = folder is null ? null : new DurabilityMarkerFile(folder, storageId);
    private long _epochInRow = -1;
    private long _originInRow;

    /// <summary>Reads the durability marker from the row and from the file, and merges the two.</summary>
    /// <returns>The merged marker. Its database identity and WAL position come from the row.</returns>
    public async Task<StorageWitness?> ReadAsync(CancellationToken cancellationToken)
    {
        StorageWitness? stored = await _row.ReadAsync(cancellationToken);
        _originInRow = (await _originRow.ReadAsync(cancellationToken))?.Moment.System ?? 0;
        if (stored is not null)
            stored = stored with { Moment = stored.Moment with { Origin = _originInRow } };
        StorageWitness? kept = await ReadFileAsync(cancellationToken);
        if (stored is null || kept is null)
            return stored ?? (kept is null ? null : kept with { Moment = default });
        return new StorageWitness(kept.Mark.Covers(stored.Mark) ? kept.Mark : stored.Mark, stored.Moment, stored.Verdict ?? kept.Verdict);
    }

    public async Task PrepareAsync(DatabaseMoment moment, CancellationToken cancellationToken)
    {
        await Task.WhenAll(_row.PrepareAsync(moment, cancellationToken), WriteOriginAsync(epoch: 0, moment.Origin, cancellationToken));
        if (_file is not null)
            await _file.PrepareAsync(moment, cancellationToken);
    }

    /// <summary>
    /// Updates the durability marker. The database row is written only once per activation. Updating the row after
    /// every storage write would be useless, because a database rollback would undo the row updates too.
    /// </summary>
    public async Task<StorageMark> WriteAsync(StorageWitness marker, CancellationToken cancellationToken)
    {
        if (marker.Mark.Epoch != _epochInRow || marker.Verdict is not null)
        {
            StorageMark held = await _row.WriteAsync(marker, cancellationToken);
            if (!marker.Mark.Covers(held))
                return held;
            await WriteOriginAsync(marker.Mark.Epoch, marker.Moment.Origin, cancellationToken);
            _epochInRow = marker.Mark.Epoch;
        }
        return _file is null ? marker.Mark : await _file.WriteAsync(marker, cancellationToken);
    }

    public async Task DeleteAsync(CancellationToken cancellationToken)
    {
        await _row.DeleteAsync(cancellationToken);
        await _originRow.DeleteAsync(cancellationToken);
        if (_file is not null)
            await _file.DeleteAsync(cancellationToken);
    }

    /// <summary>
    /// Stores the <see cref="DatabaseMoment.Origin"/>, which distinguishes the original database from a logical copy.
    /// The row also stores the epoch, so that a late write from an earlier activation cannot overwrite the origin.
    /// </summary>
    private async Task WriteOriginAsync(long epoch, long origin, CancellationToken cancellationToken)
    {
        if (origin == _originInRow)
            return;
        await _originRow.WriteAsync(new StorageWitness(new StorageMark(storageId, epoch, 0), new DatabaseMoment(origin, 0, 0)), cancellationToken);
        _originInRow = origin;
    }

    private async Task<StorageWitness?> ReadFileAsync(CancellationToken cancellationToken)
    {
        try
        {
            return _file is null ? null : await _file.ReadAsync(cancellationToken);
        }
        catch (Exception e) when (e is CorruptRowException or IOException or UnauthorizedAccessException)
        {
            HostLog.WitnessNotRead(log, key.ToString(), e);
            return null;
        }
    }
}
