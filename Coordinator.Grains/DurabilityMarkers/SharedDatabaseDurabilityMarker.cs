using Coordinator.Grains.Storage;
using Coordinator.Peers;
using Coordinator.Peers.Storage;
using Coordinator.Raft;
using Coordinator.Replica.Storage;
using Microsoft.Extensions.Logging;

namespace Coordinator.Grains;

/// <summary>
/// A durability marker that consists of an optional file on this machine, and a row in the peer's own database with the
/// <see cref="DatabaseMoment.Origin"/>, which reveals a restored dump even without the file.
/// </summary>
/// <remarks>
/// Invariant: the origin changes only after the peer has verified its storage or the file has shown a move. The row has
/// peer ID 0 and stores the origin in its <c>system_id</c> column, so it needs no schema migration.
/// </remarks>
/// <param name="folder">The directory of the marker file, or <see langword="null"/> if no file is used.</param>
internal sealed class SharedDatabaseDurabilityMarker(DurabilityMarkerTable table, PeerKey key, Guid storageId, string? folder, ILogger log) : IDurabilityMarker
{
    private readonly IDurabilityMarker _row = table.Of(key with { Peer = PeerId.None }, storageId);
    private readonly DurabilityMarkerFile? _file = folder is null ? null : new DurabilityMarkerFile(folder, storageId);
    private long _origin;

    /// <returns>The contents of the file, with the origin from the row.</returns>
    public async Task<StorageWitness?> ReadAsync(CancellationToken cancellationToken)
    {
        _origin = (await TryReadAsync(_row, cancellationToken))?.Moment.System ?? 0;
        StorageWitness? kept = await TryReadAsync(_file, cancellationToken);
        return kept is null && _origin == 0
            ? null
            : new StorageWitness(kept?.Mark ?? new StorageMark(storageId, 0, 0), (kept?.Moment ?? default) with { Origin = _origin }, kept?.Verdict);
    }

    public Task PrepareAsync(DatabaseMoment moment, CancellationToken cancellationToken) =>
        WriteAsync(new StorageWitness(new StorageMark(storageId, 0, 0), moment), cancellationToken);

    public async Task<StorageMark> WriteAsync(StorageWitness marker, CancellationToken cancellationToken)
    {
        if (marker.Verdict is null && marker.Moment.Origin != _origin)
        {
            // The row also stores the epoch, so that a late write from an earlier activation cannot replace the origin.
            await _row.WriteAsync(new StorageWitness(marker.Mark with { WriteSeq = 0 }, new DatabaseMoment(marker.Moment.Origin, 0, 0)), cancellationToken);
            _origin = marker.Moment.Origin;
        }
        return _file is null ? marker.Mark : await _file.WriteAsync(marker, cancellationToken);
    }

    public async Task DeleteAsync(CancellationToken cancellationToken)
    {
        await _row.DeleteAsync(cancellationToken);
        if (_file is not null)
            await _file.DeleteAsync(cancellationToken);
    }

    private async Task<StorageWitness?> TryReadAsync(IDurabilityMarker? part, CancellationToken cancellationToken)
    {
        try
        {
            return part is null ? null : await part.ReadAsync(cancellationToken);
        }
        catch (Exception e) when (e is CorruptRowException or IOException or UnauthorizedAccessException)
        {
            PeerHostLogMessages.WitnessNotRead(log, key.ToString(), e);
            return null;
        }
    }
}
