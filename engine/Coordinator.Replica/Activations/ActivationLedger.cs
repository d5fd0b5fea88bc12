using Coordinator.Raft;
using Coordinator.Replica.State;

namespace Coordinator.Replica;

internal enum Admission
{
    /// <summary>The message is from the most recently seen activation.</summary>
    Same,

    /// <summary>The message is from an activation that is newer than any seen before.</summary>
    Newer,

    /// <summary>The message is from an activation that a newer one has fenced off.</summary>
    Stale,

    /// <summary>
    /// The sender has left the group, or its storage ID differs from the one in the replicated membership (rule 1).
    /// </summary>
    Foreign,
}

/// <summary>
/// Tracks the latest known activation of each peer (rule 5). A recorded epoch only increases, and messages from older
/// activations are ignored.
/// </summary>
internal sealed class ActivationLedger
{
    private readonly Dictionary<PeerId, long> _epochs = [];

    public long EpochOf(PeerId peer) => _epochs.GetValueOrDefault(peer);

    public Admission Judge(Envelope envelope, GroupMembership membership)
    {
        PeerRecord? listed = membership.Find(envelope.From);
        // A peer that a later entry adds is unknown until that entry is applied. An unlisted ID below the next peer ID
        // has left the group. That peer may not know it, and would request votes forever.
        if (listed is null ? envelope.From < membership.NextPeerId : listed.Value.StorageId != envelope.StorageId)
            return Admission.Foreign;
        long known = EpochOf(envelope.From);
        return envelope.Epoch < known ? Admission.Stale
            : envelope.Epoch == known ? Admission.Same
            : Admission.Newer;
    }

    public void Record(PeerId peer, long epoch) => _epochs[peer] = epoch;
}
