using System.ComponentModel;
using Coordinator.Raft;

namespace Coordinator.Replica;

/// <summary>
/// A peer's response about how far it has ever seen the requester's storage advance. It includes the membership, from
/// which the requester determines whom else to ask.
/// </summary>
/// <param name="Epoch">The requester's latest epoch that the peer has seen, or 0 if none.</param>
/// <param name="WriteSeq">The sequence number of the requester's last promised write that the peer has seen.</param>
/// <param name="AppliedIndex">The log index as of which the membership is reported.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record StorageAnswer(
    long Epoch, long WriteSeq, long AppliedIndex, IReadOnlyList<PeerId> Voters, IReadOnlyList<PeerId> VotersOutgoing);
