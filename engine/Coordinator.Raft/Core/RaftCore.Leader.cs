using Coordinator.Raft.Tracker;

namespace Coordinator.Raft.Core;

/// <summary>The part of the Raft core in which a leader handles the messages that it receives (Raft §5.3).</summary>
internal sealed partial class RaftCore
{
    private void StepLeader(Message message)
    {
        if (message.Type == MessageType.Beat)
        {
            BroadcastHeartbeat();
        }
        else if (message.Type == MessageType.CheckQuorum)
        {
            CheckQuorum();
        }
        else if (message.Type == MessageType.ReadIndex)
        {
            HandleReadIndex(message);
        }
        else if (_tracker.Peers.TryFind(message.From, out FollowerProgress? progress))
        {
            StepLeader(message, progress);
        }
    }

    private void StepLeader(Message message, FollowerProgress progress)
    {
        switch (message.Type)
        {
            case MessageType.AppResp when message.Reject:
                progress.RecentActive = true;
                HandleRejection(message, progress);
                break;
            case MessageType.AppResp:
                progress.RecentActive = true;
                HandleAcknowledgement(message, progress);
                break;
            case MessageType.HeartbeatResp:
                HandleHeartbeatResponse(message, progress);
                break;
            case MessageType.SnapStatus when progress.State == ProgressState.Snapshot:
                HandleSnapshotStatus(failed: message.Reject, progress);
                break;
            case MessageType.Unreachable when progress.State == ProgressState.Replicate:
                // The in-flight entries are probably lost, so probe for the follower's position.
                progress.BecomeProbe();
                break;
            case MessageType.TransferLeader:
                HandleTransfer(message.From, progress);
                break;
            default:
                break;
        }
    }

    private void HandleRejection(Message rejection, FollowerProgress progress)
    {
        // The follower's hint is the last index at which its log might match the leader's log. The leader can probe
        // an even lower index. Leader entries cannot match if their term is higher than the follower's term at the
        // hinted index, so the leader skips them.
        long nextProbe = rejection.LogTerm > Term.Zero
            ? Log.FindPossibleMatch(rejection.RejectHint, rejection.LogTerm).Index
            : rejection.RejectHint;
        if (!progress.TryDecrease(rejection.Index, nextProbe))
        {
            return;
        }

        if (progress.State == ProgressState.Replicate)
        {
            progress.BecomeProbe();
        }

        SendAppend(rejection.From, progress);
    }

    private void HandleAcknowledgement(Message response, FollowerProgress progress)
    {
        bool news = progress.TryUpdate(response.Index);
        // Ignore an acknowledgment that contains nothing new, with one exception. If a follower in the probe state
        // confirms its known match index, for example after it was unreachable, normal replication resumes.
        if (!news && !(progress.State == ProgressState.Probe && progress.Match == response.Index))
        {
            return;
        }

        AdvanceState(response.Index, progress);
        bool isSelf = response.From == Id;
        if (TryCommit())
        {
            ServeReadsAfterFirstCommit();
            BroadcastAppend();
        }
        else if (!isSelf && progress.CanBumpCommit(Log.Committed))
        {
            // Send the new commit index to the follower now, instead of with the next heartbeat.
            SendAppend(response.From, progress);
        }

        while (!isSelf && TrySendAppend(response.From, progress, evenIfEmpty: false))
        {
            // The acknowledgment may have made room for several more in-flight messages, so send as many as possible.
        }

        if (response.From == LeadTransferee && progress.Match == Log.LastIndex)
        {
            SendTimeoutNow(response.From);
        }
    }

    private void AdvanceState(long index, FollowerProgress progress)
    {
        switch (progress.State)
        {
            case ProgressState.Probe:
                progress.BecomeReplicate();
                break;
            case ProgressState.Snapshot when progress.Match + 1 >= Log.FirstIndex:
                // The follower can now catch up from the log, regardless of which snapshot it installed.
                progress.BecomeProbe();
                progress.BecomeReplicate();
                break;
            case ProgressState.Replicate:
                progress.Inflights.FreeThrough(index);
                break;
            default:
                break;
        }
    }

    private void HandleHeartbeatResponse(Message response, FollowerProgress progress)
    {
        progress.RecentActive = true;
        progress.FlowPaused = false;
        if (progress.Match < Log.LastIndex || progress.State == ProgressState.Probe)
        {
            SendAppend(response.From, progress);
        }

        if (_options.ReadOnlyOption == ReadOnlyOption.Safe && !response.Context.IsEmpty)
        {
            _reads.Acknowledge(response.From, response.Context.Span);
            CompleteConfirmedReads();
        }
    }

    private static void HandleSnapshotStatus(bool failed, FollowerProgress progress)
    {
        if (failed)
        {
            progress.AbortSnapshot();
        }

        progress.BecomeProbe();
        // Pause replication to this follower. If the snapshot was delivered, replication resumes when the follower
        // acknowledges it. If the delivery failed, replication resumes after the next heartbeat.
        progress.FlowPaused = true;
    }
}
