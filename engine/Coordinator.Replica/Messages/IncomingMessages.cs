using Coordinator.Raft;

namespace Coordinator.Replica;

/// <summary>
/// Hears the other peers. Invariant: nothing reaches Raft from a peer that is not of the group, from an activation that a later one has
/// fenced off, or in answer to an earlier activation of this one (rules 1 and 5).
/// </summary>
/// <param name="drainRaft">Takes all that Raft has to say by now.</param>
internal sealed class IncomingMessages(
    ReplicaContext replica, ReplicaService service, HeardPeers peers, StorageHistoryCheck history, EpochChecks epochs, Quiescence quiescence,
    LogTime time, CommandAnswers commands, Action drainRaft)
{
    public void Receive(Envelope envelope)
    {
        Message message = envelope.Message;
        if (envelope.To != replica.Key.Peer || envelope.Group != replica.Key.Group || message.Type.IsLocal())
            return;
        Admission admission = peers.Judge(envelope);
        if (admission != Admission.Foreign)
            quiescence.WakeFor(envelope);
        // What its earlier activations have promised and is still on its way must not be counted after the answer.
        if (admission == Admission.Newer && message.Type == MessageType.StorageQuestion && history.IsWitness)
            HearNewActivation(envelope);
        bool isTaken = history.Takes(envelope, admission, out string? verdict);
        if (verdict is not null)
            service.WentBack(verdict);
        if (isTaken || admission is Admission.Stale or Admission.Foreign)
            return;
        if (replica.Service != ServiceState.Running)
        {
            commands.HearCommitted(envelope.CommitIndex);
            return;
        }
        if (admission == Admission.Newer)
            HearNewActivation(envelope);
        if (envelope.ReceiverEpoch > replica.Stored.Epoch)
        {
            epochs.HeardOfSuccessor(envelope.ReceiverEpoch);
            return;
        }
        peers.Reported(envelope);
        if (!IsAnswer(message.Type) || envelope.ReceiverEpoch == replica.Stored.Epoch)
            Step(envelope);
    }

    /// <summary>What Raft has said to the earlier activation must not be taken for an answer to this one.</summary>
    private void HearNewActivation(Envelope envelope)
    {
        drainRaft();
        peers.BegunAnew(envelope.From, envelope.Epoch);
    }

    /// <summary>Answers carry the activation that they answer; all else stands for itself.</summary>
    private static bool IsAnswer(MessageType type) => type
        is MessageType.AppResp or MessageType.VoteResp or MessageType.PreVoteResp
        or MessageType.HeartbeatResp or MessageType.ReadIndexResp;

    private void Step(Envelope envelope)
    {
        RawNode raft = replica.Raft;
        Message message = envelope.Message;
        if (raft.Leader.IsNone && envelope.CommitIndex > raft.CommitIndex)
            raft.LearnCommitted(envelope.CommitIndex, envelope.CommitTerm);
        if (message.Term == raft.Term)
        {
            peers.Heard(envelope);
            quiescence.Hear(envelope);
        }
        // As if it were lost: of snapshots that take longer to store than to come, none would ever be in force.
        if (message.Type != MessageType.Snap || !raft.HasUnstoredSnapshot)
            raft.Step(message);
        time.Hear(envelope);
    }
}
