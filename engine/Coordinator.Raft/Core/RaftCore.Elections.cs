using Coordinator.Raft.Log;
using Coordinator.Raft.Quorum;

namespace Coordinator.Raft.Core;

/// <summary>
/// The part of the Raft core that starts elections and responds to vote requests (Raft §5.2, §5.4.1; thesis §9.6).
/// </summary>
internal sealed partial class RaftCore
{
    private static readonly ReadOnlyMemory<byte> TransferContext = "transfer"u8.ToArray();

    private enum CampaignKind : byte
    {
        /// <summary>A pre-vote round that precedes the actual election.</summary>
        PreElection,
        Election,

        /// <summary>
        /// An election that the leader requested in order to transfer its leadership. Voters take part even if they
        /// have recently heard from the leader.
        /// </summary>
        Transfer,
    }

    /// <summary>
    /// Whether this peer can campaign. It must be a voter in its own configuration and have no pending snapshot, which
    /// would leave a gap in its log.
    /// </summary>
    private bool IsPromotable =>
        _tracker.Peers.Find(Id) is { IsLearner: false } && Log.Unstable.Snapshot is null;

    private bool HoldsLease => _options.CheckQuorum && !Leader.IsNone && _election.WithinLease;

    private static bool IsTransfer(Message message) => message.Context.Span.SequenceEqual(TransferContext.Span);

    private void Hup(CampaignKind kind)
    {
        if (State == RaftState.Leader)
        {
            return;
        }

        if (!IsPromotable)
        {
            _trace?.Invoke($"{Id} cannot campaign at term {Term}: it is not a voter or has a pending snapshot");
            return;
        }

        if (HasUnappliedConfChange())
        {
            // Do not campaign until the committed membership change is applied. Otherwise, this peer could count votes
            // against an outdated configuration.
            _trace?.Invoke($"{Id} cannot campaign at term {Term}: a membership change is not yet applied");
            return;
        }

        Campaign(kind);
    }

    private void Campaign(CampaignKind kind)
    {
        bool pre = kind == CampaignKind.PreElection;
        if (pre)
        {
            BecomePreCandidate();
        }
        else
        {
            BecomeCandidate();
        }

        // A pre-candidate requests votes for the term in which it would campaign.
        Term term = pre ? Term.Next : Term;
        LogPosition last = Log.Last;
        foreach (PeerId id in _tracker.Configuration.Voters.Ids())
        {
            Send(id == Id
                // The peer's own vote counts only after it is durable, like any other vote.
                ? new Message { Type = VoteResponse(pre), To = Id, From = Id, Term = term }
                : new Message
                {
                    Type = pre ? MessageType.PreVote : MessageType.Vote,
                    To = id,
                    From = Id,
                    Term = term,
                    Index = last.Index,
                    LogTerm = last.Term,
                    Context = kind == CampaignKind.Transfer ? TransferContext : default,
                });
        }
    }

    /// <summary>
    /// Responds to a vote request. A peer grants at most one vote per term, to the first candidate whose log is at
    /// least as up to date as its own (Raft §5.2, §5.4.1).
    /// </summary>
    /// <remarks>
    /// A learner also votes. It may have been promoted without knowing it yet, and the candidate may need its vote.
    /// </remarks>
    private void RespondToVoteRequest(Message request)
    {
        bool pre = request.Type == MessageType.PreVote;
        bool canVote = Vote == request.From
            || (Vote.IsNone && Leader.IsNone)
            || (pre && request.Term > Term);
        bool isUpToDate = new LogPosition(request.Index, request.LogTerm).IsUpToDateWith(Log.Last);
        if (!canVote || !isUpToDate)
        {
            Reject(request, VoteResponse(pre));
            return;
        }

        // Respond with the term of the request. For a pre-vote, this peer's own term is lower, and the candidate would
        // ignore a response with that term.
        Send(new Message { Type = VoteResponse(pre), To = request.From, From = Id, Term = request.Term });
        _trace?.Invoke($"{Id} grants {request.Type} to {request.From} at term {request.Term}");
        if (!pre)
        {
            _election.Restart();
            Vote = request.From;
        }
    }

    private void StepCandidate(Message message)
    {
        switch (message.Type)
        {
            case MessageType.App or MessageType.Heartbeat or MessageType.Snap:
                // The message has the current term, so another peer has won this election (Raft §5.2).
                BecomeFollower(message.Term, message.From);
                StepFollower(message);
                break;
            case MessageType.PreVoteResp or MessageType.VoteResp
                when message.Type == VoteResponse(State == RaftState.PreCandidate):
                CountVote(message);
                break;
            default:
                break;
        }
    }

    private void CountVote(Message response)
    {
        _tracker.RecordVote(response.From, !response.Reject);
        switch (_tracker.TallyVotes())
        {
            case VoteResult.Won when State == RaftState.PreCandidate:
                Campaign(CampaignKind.Election);
                break;
            case VoteResult.Won:
                BecomeLeader();
                BroadcastAppend();
                break;
            case VoteResult.Lost:
                // Keep the local term. Pre-vote responses carry a future term that no peer has entered yet.
                BecomeFollower(Term, PeerId.None);
                break;
            default:
                break;
        }
    }

    private void Reject(Message request, MessageType response)
    {
        _trace?.Invoke($"{Id} rejects {request.Type} from {request.From} at term {request.Term}; local term {Term}");
        Send(new Message { Type = response, To = request.From, From = Id, Term = Term, Reject = true });
    }

    private static MessageType VoteResponse(bool pre) => pre ? MessageType.PreVoteResp : MessageType.VoteResp;

    private bool HasUnappliedConfChange()
    {
        for (long from = Log.Applied + 1; from <= Log.Committed;)
        {
            EntrySlice page = Log.Slice(from, Log.Committed + 1, _options.MaxMessageBytes);
            foreach (ref readonly Entry entry in page.Span)
            {
                if (entry.Type != EntryType.Normal)
                {
                    return true;
                }
            }

            from += page.Count;
        }

        return false;
    }
}
