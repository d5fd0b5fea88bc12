using Coordinator.Contracts;
using Coordinator.Grains.Storage;
using Coordinator.Replica;
using Coordinator.Replica.Storage;
using Microsoft.Extensions.Logging;

namespace Coordinator.Grains;

/// <summary>Stores a peer's snapshots, its own and those that the leader sent, and removes what another one has replaced.</summary>
internal sealed class SnapshotStorer(PeerKey key, PeerDatabase database, TimeProvider time, ILogger log)
{
    /// <returns>How many they are; null: not all are known to be durable.</returns>
    public async Task<long?> WriteAsync(SnapshotBytes snapshot, CancellationToken stopping)
    {
        long bytes = 0;
        int chunk = 0;
        foreach (ReadOnlyMemory<byte> data in snapshot.Source.Chunks())
        {
            if (!await WriteChunkAsync(snapshot, chunk++, data, stopping))
                return null;
            bytes += data.Length;
        }
        return bytes;
    }

    private async Task<bool> WriteChunkAsync(SnapshotBytes snapshot, int chunk, ReadOnlyMemory<byte> data, CancellationToken stopping)
    {
        ExponentialBackoff backoff = PeerStorageWorker.CreateBackoff();
        while (!stopping.IsCancellationRequested)
        {
            try
            {
                if (await database.WriteSnapshotChunkAsync(
                    key, snapshot.Epoch, snapshot.Id, chunk, data, stopping))
                {
                    return true;
                }

                await Task.Delay(backoff.NextDelay(), time, stopping);
            }
            catch (OperationCanceledException)
            {
                return false;
            }
        }
        return false;
    }

    public async Task DeleteOthersAsync(SnapshotPointer inForce, CancellationToken stopping)
    {
        try
        {
            await database.DeleteSnapshotsExceptAsync(key, inForce, stopping);
        }
        catch (Exception problem)
        {
            // Garbage costs space, not safety: the next switch removes it as well.
            HostLog.SnapshotGarbageKept(log, key.ToString(), problem);
        }
    }
}
