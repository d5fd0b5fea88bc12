using Coordinator.Replica.Storage;

namespace Coordinator.Tests.Storage.Equivalence;

/// <summary>
/// An activation of a peer by one of the script's clients, or a reactivation if <paramref name="From"/> is set.
/// </summary>
internal sealed record ScriptActivation(int Client, PeerKey Key, AcknowledgedPosition? From);

/// <summary>
/// The epoch and write sequence number that the database last acknowledged to the client. The client sends these values
/// to the database when it reactivates the peer (safety rule 4).
/// </summary>
internal sealed record AcknowledgedPosition(long Epoch, long WriteSeq);

/// <summary>Writes that one client sends in one statement.</summary>
internal sealed record ScriptWrites(int Client, IReadOnlyList<PeerWrite> Writes)
{
    public override string ToString() => $"client {Client}: {string.Join(" and ", Writes.Select(StorageFormatter.Of))}";
}

/// <summary>
/// One step of a storage test script. The nested types are the only cases. Each step specifies which failure occurs, so
/// that the simulated database and PostgreSQL can be driven to the same result.
/// </summary>
internal abstract record ScriptStep
{
    private ScriptStep()
    {
    }

    internal sealed record Takes(ScriptActivation Taking) : ScriptStep;

    /// <summary>An activation that waits until another session releases the row lock.</summary>
    internal sealed record TakesLocked(ScriptActivation Taking) : ScriptStep;

    /// <summary>An activation whose connection breaks before the request or its response arrives.</summary>
    internal sealed record TakesPending(ScriptActivation Taking, bool IsExecuted) : ScriptStep;

    internal sealed record Writes(ScriptWrites Sending) : ScriptStep;

    /// <summary>A write whose connection breaks before the statement or its response arrives.</summary>
    internal sealed record WritesPending(ScriptWrites Sending, bool IsExecuted) : ScriptStep;

    /// <summary>
    /// A write that the client abandons while the statement is still in transit. A later <see cref="LateLands"/> step
    /// delivers it to the database.
    /// </summary>
    internal sealed record WritesLate(ScriptWrites Sending) : ScriptStep;

    internal sealed record LateLands : ScriptStep;

    /// <summary>A write that the server rejects with an error.</summary>
    internal sealed record WritesRejected(ScriptWrites Sending) : ScriptStep;

    /// <summary>An inconsistent write, which is never sent.</summary>
    internal sealed record WritesNonsense(ScriptWrites Sending) : ScriptStep;

    /// <summary>A write whose backend is terminated just before the commit.</summary>
    internal sealed record WritesKilled(ScriptWrites Sending) : ScriptStep;

    /// <summary>
    /// A write that races with an activation. The other client activates the peer after the write statement has started
    /// but before the statement locks the peer's row.
    /// </summary>
    internal sealed record WritesOvertaken(ScriptWrites Sending, ScriptActivation Taking) : ScriptStep;

    /// <summary>
    /// A write that races with an activation. The other client activates the peer just before the write commits.
    /// </summary>
    internal sealed record WritesWhileTaken(ScriptWrites Sending, ScriptActivation Taking) : ScriptStep;

    /// <summary>
    /// A write that races with another write. The other client writes to the same peer just before the first write
    /// commits.
    /// </summary>
    internal sealed record WritesWhileWritten(ScriptWrites Sending, ScriptWrites Other) : ScriptStep;

    /// <summary>
    /// A write that the client abandons just before the commit. The client then reactivates the peer.
    /// </summary>
    internal sealed record WritesInDoubt(ScriptWrites Sending, ScriptActivation Taking) : ScriptStep;

    internal sealed record ReadsEpoch(int Client, PeerKey Key) : ScriptStep;

    internal sealed record ReadsEpochPending(int Client, PeerKey Key) : ScriptStep;

    /// <summary>Writes a snapshot chunk.</summary>
    /// <param name="PendingIsExecuted">
    /// Null if the client receives a response. Otherwise, the response is lost, and the value specifies whether the
    /// database executed the write.
    /// </param>
    internal sealed record WritesChunk(
        int Client, PeerKey Key, long Epoch, long Id, string Data, bool? PendingIsExecuted) : ScriptStep;

    internal sealed record DeletesGarbage(int Client, PeerKey Key, SnapshotPointer Keep) : ScriptStep;

    internal sealed record LocksRow(PeerKey Key) : ScriptStep;

    internal sealed record UnlocksRow(PeerKey Key) : ScriptStep;

    internal sealed record RemovesRow(PeerKey Key, bool IsByHand) : ScriptStep;

    internal sealed record TakesBackup : ScriptStep;

    internal sealed record RestoresBackup : ScriptStep;

    internal sealed record GoesDown(bool IsKilled) : ScriptStep;

    internal sealed record ComesUp : ScriptStep;
}
