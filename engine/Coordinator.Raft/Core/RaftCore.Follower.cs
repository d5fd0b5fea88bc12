using Coordinator.Raft.Log;

namespace Coordinator.Raft.Core;

/// <summary>Follower behavior (Raft §5.3, §7).</summary>
internal sealed partial class RaftCore
{
    private void StepFollower(Message message)
    {
        switch (message.Type)
        {
            case MessageType.App:
                RecordLeaderContact(message.From);
                HandleAppend(message);
                break;
            case MessageType.Heartbeat:
                RecordLeaderContact(message.From);
                HandleHeartbeat(message);
                break;
            case MessageType.Snap:
                RecordLeaderContact(message.From);
                HandleSnapshot(message);
                break;
            case MessageType.TransferLeader when !Leader.IsNone:
                Send(message with { To = Leader, Term = Term });
                break;
            case MessageType.ForgetLeader:
                ForgetLeader();
                break;
            case MessageType.TimeoutNow:
                // The leader is transferring leadership to this peer, so the peer is known not to be partitioned. Skip
                // the pre-vote to save a round trip.
                Hup(CampaignKind.Transfer);
                break;
            case MessageType.ReadIndex when !Leader.IsNone:
                Send(message with { To = Leader, From = message.From.IsNone ? Id : message.From });
                break;
            case MessageType.ReadIndexResp:
                ReadStates.Add(new ReadState(message.Index, message.Context));
                break;
            default:
                break;
        }
    }

    private void RecordLeaderContact(PeerId leader)
    {
        _election.Restart();
        Leader = leader;
    }

    private void ForgetLeader()
    {
        // With lease-based reads, a follower must not forget its leader. The leader relies on its followers not voting
        // for another candidate during the lease.
        if (_options.ReadOnlyOption != ReadOnlyOption.LeaseBased)
        {
            Leader = PeerId.None;
        }
    }

    private void HandleAppend(Message append)
    {
        if (append.Index < Log.Committed)
        {
            // The append starts before this peer's commit index, so it is stale. Respond with the commit index, because
            // the leader's log matches this log up to that index.
            SendAppendResponse(append.From, Log.Committed);
            return;
        }

        if (Log.TryAppend(new LogPosition(append.Index, append.LogTerm), append.Entries, append.Commit))
        {
            SendAppendResponse(append.From, append.Index + append.Entries.Count);
            return;
        }

        // The consistency check failed (Raft §5.3). Send the leader a hint about where to retry, so that it can skip
        // whole terms of entries that cannot match.
        LogPosition hint = Log.FindPossibleMatch(Math.Min(append.Index, Log.LastIndex), append.LogTerm);
        _trace?.Invoke($"{Id} rejects entries after {append.LogTerm}/{append.Index} from {append.From}, hint {hint}");
        Send(new Message
        {
            Type = MessageType.AppResp,
            To = append.From,
            From = Id,
            Term = Term,
            Index = append.Index,
            Reject = true,
            RejectHint = hint.Index,
            LogTerm = hint.Term,
        });
    }

    private void HandleHeartbeat(Message heartbeat)
    {
        Log.CommitTo(heartbeat.Commit);
        Send(new Message
        {
            Type = MessageType.HeartbeatResp,
            To = heartbeat.From,
            From = Id,
            Term = Term,
            Context = heartbeat.Context,
        });
    }

    public void LearnCommitted(long index, Term term)
    {
        // If the index and term match, all preceding entries match as well (Raft §5.3).
        if (State != RaftState.Leader && term > Term.Zero && Log.TryGetTerm(index, out Term own) && own == term)
        {
            Log.CommitTo(index);
        }
    }

    private void HandleSnapshot(Message message)
    {
        bool restored = message.Snapshot is { } snapshot && TryRestore(snapshot);
        SendAppendResponse(message.From, restored ? Log.LastIndex : Log.Committed);
    }

    private void SendAppendResponse(PeerId to, long index) =>
        Send(new Message { Type = MessageType.AppResp, To = to, From = Id, Term = Term, Index = index });

    /// <summary>
    /// Replaces the log and the configuration with a snapshot. Returns <see langword="false"/> if the snapshot is not
    /// needed or does not list this peer as a member.
    /// </summary>
    private bool TryRestore(Snapshot snapshot)
    {
        if (snapshot.Index <= Log.Committed)
        {
            return false;
        }

        if (!snapshot.ConfState.Contains(Id))
        {
            _trace?.Invoke($"{Id} ignores snapshot {snapshot.Index}, which does not list it as a member");
            return false;
        }

        if (Log.Matches(new LogPosition(snapshot.Index, snapshot.Term)))
        {
            // By Log Matching (Raft §5.3), the log already contains everything in the snapshot. Later entries are
            // retained (§7).
            Log.CommitTo(snapshot.Index);
            return false;
        }

        Log.Restore(snapshot);
        _tracker = NewTracker();
        SwitchTo(Restored(snapshot.ConfState));
        _trace?.Invoke($"{Id} restores snapshot {snapshot.Term}/{snapshot.Index}, {_tracker.Configuration}");
        return true;
    }
}
