using Coordinator.Raft.Membership;

namespace Coordinator.Raft.Core;

/// <summary>
/// Membership changes (Raft §6; thesis §4). Only one change is pending at a time, and it takes effect when it is
/// applied.
/// </summary>
internal sealed partial class RaftCore
{
    // An upper bound on the log index of the latest unapplied membership change. No other change can be proposed
    // until this index is applied, because two concurrent changes could produce quorums that do not overlap.
    private long _pendingConfIndex;

    public ConfState ApplyConfChange(ConfChangeV2 change)
    {
        // Skip the change if a snapshot is pending. The change was passed to the application before the snapshot
        // arrived, and the snapshot has already installed a later configuration that includes it.
        if (Log.Unstable.Snapshot is null)
        {
            SwitchTo(new MembershipChanger(_tracker, Log.LastIndex).Apply(change));
        }

        return _tracker.Configuration.ToConfState();
    }

    /// <summary>Returns whether a membership change can be appended to the log.</summary>
    /// <remarks>
    /// This check is best effort, because it uses the current configuration, which can differ from the configuration
    /// when the change is applied. If validation is disabled, the caller is responsible for the check.
    /// </remarks>
    private bool AdmitsConfChange(in Entry entry)
    {
        if (!ConfChangeV2.TryDecode(entry.Data, out ConfChangeV2? change))
        {
            _trace?.Invoke($"{Id} rejects a malformed membership change of {entry.Data.Length} bytes");
            return false;
        }

        bool leaves = change.Changes.Count == 0;
        bool pending = _pendingConfIndex > Log.Applied;
        bool fits = leaves == _tracker.Configuration.IsJoint;
        if ((pending || !fits) && !_options.DisableConfChangeValidation)
        {
            _trace?.Invoke(
                $"{Id} rejects a membership change at {_tracker.Configuration}: "
                + (pending ? $"a change at or before index {_pendingConfIndex} may be pending" : "the change is not valid for this configuration"));
            return false;
        }

        _pendingConfIndex = Log.LastIndex + 1;
        return true;
    }

    private void LeaveJointIfDue()
    {
        if (_tracker.Configuration.AutoLeave && Log.Applied >= _pendingConfIndex && State == RaftState.Leader)
        {
            // Propose an empty membership change, which ends the joint configuration. Size limits never reject this
            // proposal, but it is rejected during a leadership transfer. In that case, this leader or its successor
            // retries when the transfer ends and after each applied entry.
            Propose(EntryType.ConfChangeV2, data: default);
        }
    }

    private void SwitchTo(MembershipChangeResult outcome)
    {
        if (outcome is not MembershipChangeResult.Changed changed)
        {
            throw new RaftInvariantException(
                $"{Id} cannot apply a membership change to {_tracker.Configuration}: {outcome}");
        }

        _tracker.Switch(changed.Configuration, changed.Peers);
        _trace?.Invoke($"{Id} switches to {changed.Configuration}");
        if (State != RaftState.Leader)
        {
            return;
        }

        if (_tracker.Configuration.Voters.Contains(Id))
        {
            ServeNewQuorum();
        }
        else if (_options.StepDownOnRemoval)
        {
            BecomeFollower(Term, PeerId.None);
        }
    }

    private void ServeNewQuorum()
    {
        if (TryCommit())
        {
            // The new quorum has committed more entries than the old quorum.
            BroadcastAppend();
        }
        else
        {
            for (int i = 0; i < _tracker.Peers.Count; i++)
            {
                // Contact new peers now instead of at the next heartbeat.
                if (_tracker.Peers.IdAt(i) != Id)
                {
                    TrySendAppend(_tracker.Peers.IdAt(i), _tracker.Peers.At(i), evenIfEmpty: false);
                }
            }
        }

        // If this peer is the only member left, no heartbeat responses will arrive to confirm the pending reads, so
        // serve the reads now.
        if (_tracker.Peers.Count == 1)
        {
            CompleteConfirmedReads();
        }

        if (!_tracker.Configuration.Voters.Contains(LeadTransferee))
        {
            LeadTransferee = PeerId.None;
        }
    }
}
