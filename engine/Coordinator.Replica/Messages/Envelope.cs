using System.ComponentModel;
using Coordinator.Raft;

namespace Coordinator.Replica;

/// <summary>A Raft message together with the identity of the sending activation (safety rule 5).</summary>
/// <remarks>
/// <see cref="ReceiverEpoch"/> identifies the activation for which the message is intended. A response to an earlier
/// activation is dropped, because a late vote could otherwise elect a candidate based on log entries that it no longer
/// has. If the epoch is later than the recipient's own, a newer activation may have taken over from the recipient.
/// </remarks>
/// <param name="Epoch">The epoch of the sender's activation.</param>
/// <param name="ReceiverEpoch">The recipient's latest epoch that the sender knows, or 0 if none.</param>
/// <param name="Report">The sender's supported feature level and latest state hash.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record Envelope(
    int Group,
    PeerId From,
    Guid StorageId,
    long Epoch,
    PeerId To,
    long ReceiverEpoch,
    PeerReport Report,
    Message Message)
{
    /// <summary>
    /// The last index that the sender knows to be committed. The term of that entry is <see cref="CommitTerm"/>.
    /// </summary>
    /// <remarks>
    /// Any peer can send this value, so a peer without a leader can still learn which entries are committed. This is
    /// needed when the only peer that knows that a membership change was committed has since left the group.
    /// </remarks>
    public long CommitIndex { get; init; }

    public Term CommitTerm { get; init; }

    /// <summary>
    /// The sequence number of the sender's last durable write on which a vote or acknowledgment can depend. Recipients
    /// record it, so that a rollback of the sender's storage can be detected later.
    /// </summary>
    public long PromisedWriteSeq { get; init; }

    /// <summary>
    /// In a heartbeat, whether the leader proposes that the idle group stop its timers, which is called quiescing
    /// (safety rule 24). In a heartbeat response, whether the sender has quiesced. An older version that does not know
    /// this field sees an ordinary heartbeat and stays active.
    /// </summary>
    public bool AtRest { get; init; }

    /// <summary>
    /// The leader's current log time in microseconds, from which the next leader continues (safety rule 10). It is 0 if
    /// the sender is not a leader or runs an earlier version.
    /// </summary>
    public long ClockUs { get; init; }

    /// <summary>
    /// A hint for the sender's host that another message of the same type will follow soon and supersede this one.
    /// </summary>
    public bool IsProvisional { get; init; }

    /// <summary>The payload of a <see cref="MessageType.StorageAnswer"/> message.</summary>
    public StorageAnswer? StorageAnswer { get; init; }
}

/// <summary>
/// The information that the leader needs about each member's version and state (safety rules 25 and 9).
/// </summary>
/// <param name="SupportedLevel">The highest feature level that the member can apply.</param>
/// <param name="CheckIndex">
/// The index of the last CheckState entry that the member applied, or 0 if it remembers none.
/// </param>
/// <param name="CheckHash">The hash of the member's state at that entry.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record PeerReport(int SupportedLevel, long CheckIndex, ulong CheckHash);
