namespace Coordinator.Raft.Core;

/// <summary>
/// The entry point for all messages. It checks the message's term and then dispatches by role (Raft §5.1).
/// </summary>
internal sealed partial class RaftCore
{
    public StepResult Step(Message message)
    {
        // A zero term marks a local message or a message that is not tied to a term.
        if (message.Term != Term.Zero && message.Term != Term)
        {
            if (message.Term < Term)
            {
                RespondToLowerTerm(message);
                return StepResult.Accepted;
            }

            if (!TakeHigherTerm(message))
            {
                return StepResult.Accepted;
            }
        }

        switch (message.Type)
        {
            case MessageType.Hup:
                Hup(_options.PreVote ? CampaignKind.PreElection : CampaignKind.Election);
                return StepResult.Accepted;
            case MessageType.StorageAppendResp:
                EntriesWritten(message);
                return StepResult.Accepted;
            case MessageType.StorageApplyResp:
                EntriesApplied(message.Entries);
                return StepResult.Accepted;
            case MessageType.Vote or MessageType.PreVote:
                RespondToVoteRequest(message);
                return StepResult.Accepted;
            case MessageType.Prop when message.Entries.IsEmpty:
                return StepResult.ProposalDropped;
            case MessageType.Prop:
                return Propose(message) <= ProposalResult.Forwarded
                    ? StepResult.Accepted
                    : StepResult.ProposalDropped;
            default:
                StepRole(message);
                return StepResult.Accepted;
        }
    }

    private void StepRole(Message message)
    {
        switch (State)
        {
            case RaftState.Leader:
                StepLeader(message);
                break;
            case RaftState.Follower:
                StepFollower(message);
                break;
            default:
                StepCandidate(message);
                break;
        }
    }

    /// <summary>
    /// Handles a message with a higher term. Returns <see langword="false"/> if the message must be ignored.
    /// </summary>
    private bool TakeHigherTerm(Message message)
    {
        if (message.Type is (MessageType.Vote or MessageType.PreVote) && !IsTransfer(message) && HoldsLease)
        {
            // Leader stickiness (Raft §6): a peer that recently heard from a leader does not help to depose it.
            // Otherwise, a removed or partitioned peer could disrupt the group repeatedly.
            _trace?.Invoke($"{Id} ignores {message.Type} from {message.From} at term {message.Term}: {Leader} is the leader");
            return false;
        }

        bool keepsTerm = message.Type == MessageType.PreVote
            || (message.Type == MessageType.PreVoteResp && !message.Reject);
        if (!keepsTerm)
        {
            bool fromLeader = message.Type is MessageType.App or MessageType.Heartbeat or MessageType.Snap;
            BecomeFollower(message.Term, fromLeader ? message.From : PeerId.None);
        }

        return true;
    }

    private void RespondToLowerTerm(Message message)
    {
        if ((_options.CheckQuorum || _options.PreVote) && message.Type is (MessageType.Heartbeat or MessageType.App))
        {
            // A leader with a lower term sent this message. Either the message is stale, or this peer raised its
            // term while it was partitioned. Respond so that the leader adopts the higher term and this peer can rejoin
            // the group. A vote request would not have that effect, because other peers do not adopt its term when
            // leader leases or pre-vote are enabled.
            Send(new Message { Type = MessageType.AppResp, To = message.From, From = Id, Term = Term });
        }
        else if (message.Type == MessageType.PreVote)
        {
            // Reject the pre-vote explicitly, so that the candidate learns the current term. Otherwise, a candidate
            // with a shorter log could stay at a lower term forever.
            Reject(message, MessageType.PreVoteResp);
        }
        else if (message.Type == MessageType.StorageAppendResp && message.Snapshot is { } snapshot)
        {
            // This storage write started in an earlier term. Do not mark the written entries as stable, because they
            // may have been replaced since then. Accept the written snapshot, because a snapshot contains only
            // committed state and is valid in every term.
            SnapshotWritten(snapshot);
        }
    }

    private void Send(Message message) => Outbox.Send(message);
}
