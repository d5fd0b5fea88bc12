using Coordinator.Contracts;
using Coordinator.Grains.Storage;
using Coordinator.Replica;
using Coordinator.Replica.Storage;
using Microsoft.Extensions.Logging;

namespace Coordinator.Grains;

/// <summary>
/// Executes the storage effects of a replica and posts their results to its inbox. Invariants: at most one write, one epoch
/// read, one snapshot and one reactivation are in flight; each of them ends with an input, if only with one that stops the
/// peer.
/// </summary>
internal sealed class PeerStorageWorker(
    PeerKey key, PeerDatabase database, IWitness? witness, string owner, Action<PeerInput> post, TimeProvider time,
    ILogger log)
    : IAsyncDisposable
{
    private static readonly TimeSpan RetryMin = TimeSpan.FromMilliseconds(50);

    private readonly CancellationTokenSource _stopping = new();
    private Task _write = Task.CompletedTask;
    private Task _epochRead = Task.CompletedTask;
    private Task _snapshot = Task.CompletedTask;
    private Task _reactivation = Task.CompletedTask;
    private Task _cleaning = Task.CompletedTask;
    private Task _recording = Task.CompletedTask;

    private SnapshotStorer Snapshots => new(key, database, time, log);

    public void Begin(ReplicaEffects effects)
    {
        if (effects.Persist is { } write)
            _write = GuardAsync(WriteAsync(write));
        if (effects.ReadEpoch is { } epoch)
            _epochRead = GuardAsync(ReadEpochAsync(epoch));
        if (effects.WriteSnapshot is { } snapshot)
            _snapshot = GuardAsync(WriteSnapshotAsync(_snapshot, snapshot));
        if (effects.SnapshotInForce is { } inForce)
            _cleaning = DeleteOldSnapshotsAsync(_cleaning, inForce);
        if (effects.RecordWitness is { } record)
            _recording = GuardAsync(RecordAsync(record));
        if (effects.Reactivate is { } request)
            _reactivation = GuardAsync(ReactivateAsync(request));
    }

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await Task.WhenAll(_write, _epochRead, _snapshot, _reactivation, _cleaning, _recording);
        _stopping.Dispose();
    }

    /// <summary>
    /// A fault of the database is an outcome, which the work itself reports. Any other exception stops the peer (rule 4),
    /// which would otherwise wait for ever for a result.
    /// </summary>
    internal async Task GuardAsync(Task work)
    {
        try
        {
            await work;
        }
        catch (Exception broken)
        {
            HostLog.PeerBroken(log, key.ToString(), broken);
            post(new PeerInput.Halt(ServiceState.Stopped, $"{broken.GetType().Name}: {broken.Message}"));
        }
    }

    private async Task WriteAsync(PeerWrite write)
    {
        long begunAt = PeerMetrics.Now(PeerMetrics.MeasuresWrites);
        WriteOutcome outcome = await database.WriteAsync(write);
        PeerMetrics.WriteEnded(begunAt, write.Entries.Count);
        if (outcome != WriteOutcome.Committed)
            HostLog.WriteInDoubt(log, key.ToString(), write.Epoch, write.WriteSeq, outcome);
        post(new PeerInput.WriteEnded(write.Epoch, outcome));
    }

    private async Task ReadEpochAsync(long epoch)
    {
        EpochReading? reading = await database.ReadEpochsAsync();
        // The replica asks again at once. A database that is refused fails at once, and would be asked in a busy loop.
        if (reading is null)
            await Task.Delay(RetryMin, time, _stopping.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        post(new PeerInput.EpochRead(epoch, reading is not null, reading?.EpochOf(key)));
    }

    private async Task WriteSnapshotAsync(Task before, SnapshotBytes snapshot)
    {
        // A snapshot from the leader replaces an own one in progress; their chunks are still written one after the other.
        await before;
        // Not in the peer's turn: a large snapshot takes seconds.
        long? bytes = await Task.Run(() => Snapshots.WriteAsync(snapshot, _stopping.Token));
        post(new PeerInput.SnapshotWritten(snapshot.Epoch, snapshot.Id, bytes));
    }

    /// <summary>
    /// Repeats until the record is durable: a new activation must not take part before its witness knows of it.
    /// </summary>
    private async Task RecordAsync(StorageWitness record)
    {
        ExponentialBackoff backoff = CreateBackoff();
        while (!_stopping.IsCancellationRequested)
        {
            try
            {
                StorageMark held = witness is null ? record.Mark : await witness.WriteAsync(record, _stopping.Token);
                // Posted first: once the replica hears that the record is durable, it takes part.
                if (record.Verdict is null && !record.Mark.Covers(held))
                    post(await ContradictedAsync(record.Mark, held));
                post(new PeerInput.WitnessRecorded(record.Mark));
                return;
            }
            catch (OperationCanceledException) when (_stopping.IsCancellationRequested)
            {
                return;
            }
            catch (Exception problem) when (problem is IOException or UnauthorizedAccessException)
            {
                HostLog.WitnessNotWritten(log, key.ToString(), problem);
                await Task.Delay(backoff.NextDelay(), time, _stopping.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    /// <summary>
    /// The witness holds a mark that this activation does not cover. Whoever wrote it had its epoch committed in the
    /// database before. If the database has that epoch or a later one, and one later than this activation's, another
    /// activation has taken over. Otherwise the database has gone back in time.
    /// </summary>
    private async Task<PeerInput> ContradictedAsync(StorageMark own, StorageMark held)
    {
        EpochReading? reading;
        while ((reading = await database.ReadEpochsAsync()) is null)
            await Task.Delay(RetryMin, time, _stopping.Token);
        return reading.EpochOf(key) switch
        {
            null => Missing(),
            { } stored when stored > own.Epoch && stored >= held.Epoch => TakenOver(stored),
            { } stored => new PeerInput.WentBack(StorageWitness.Against(own with { Epoch = stored }, held)),
        };
    }

    private async Task DeleteOldSnapshotsAsync(Task before, SnapshotPointer inForce)
    {
        await before;
        await Snapshots.DeleteOthersAsync(inForce, _stopping.Token);
    }

    /// <summary>Until the database says for certain who owns the row (rule 4).</summary>
    private async Task ReactivateAsync(ReactivationRequest request)
    {
        // The write in doubt must have ended here before its fate is settled there.
        await _write;
        ExponentialBackoff backoff = CreateBackoff();
        while (!_stopping.IsCancellationRequested)
        {
            try
            {
                ActivationResult result = await database.ReactivateAsync(
                    key, request.Epoch, request.AcknowledgedWriteSeq, owner, _stopping.Token);
                if (Outcome(result) is { } input)
                {
                    post(input);
                    return;
                }
                await Task.Delay(backoff.NextDelay(), time, _stopping.Token);
            }
            catch (OperationCanceledException)
            {
                return;
            }
        }
    }

    /// <summary>Null: not settled, try again.</summary>
    private PeerInput? Outcome(ActivationResult result)
    {
        switch (result)
        {
            case ActivationResult.Activated activated:
                HostLog.Reactivated(log, key.ToString(), activated.Peer.Epoch);
                return new PeerInput.Reactivated(activated.Peer);
            case ActivationResult.Superseded superseded:
                return TakenOver(superseded.Epoch);
            case ActivationResult.Missing:
                return Missing();
            case ActivationResult.WentBack wentBack:
                return new PeerInput.WentBack($"The database went back in time: {wentBack.Detail}.");
            case ActivationResult.Corrupt corrupt:
                return new PeerInput.Halt(ServiceState.Quarantined, corrupt.Row);
            case ActivationResult.Unavailable unavailable:
                HostLog.ReactivationWaits(log, key.ToString(), unavailable.Reason.Message);
                return null;
            default:
                throw new InvalidOperationException($"Unknown activation result {result}.");
        }
    }

    private static PeerInput.Halt TakenOver(long epoch) => new(
        ServiceState.Stopped, $"Activation {epoch} of this peer has taken over: another silo uses this database. Stop one of them.");

    private static PeerInput.Halt Missing() => new(
        ServiceState.Quarantined, "The peer's row is missing: it comes back only under a new peer id.");

    public static ExponentialBackoff CreateBackoff() => new(RetryMin, TimeSpan.FromSeconds(2));
}
