using System.ComponentModel;
using Coordinator.Raft;

namespace Coordinator.Replica;

/// <summary>
/// A peer's report of the latest storage position of the requester that it has seen. The requester uses it to detect a
/// rollback of its own database. The report includes the voters, so that the requester knows which other peers to ask.
/// </summary>
/// <param name="Epoch">The requester's latest epoch that the peer has seen, or 0 if none.</param>
/// <param name="WriteSeq">The highest write sequence number that the requester has reported to the peer.</param>
/// <param name="AppliedIndex">The log index as of which the voters are reported.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record StorageAnswer(
    long Epoch, long WriteSeq, long AppliedIndex, IReadOnlyList<PeerId> Voters, IReadOnlyList<PeerId> VotersOutgoing);
