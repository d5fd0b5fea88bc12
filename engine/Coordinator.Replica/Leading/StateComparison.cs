using Coordinator.Contracts;
using Coordinator.Raft;
using Coordinator.Replica.State;
using Google.Protobuf;

namespace Coordinator.Replica;

/// <summary>
/// The replicas compare their states by hashes in the log (rule 9): the leader proposes it, and each finds out whether its own is the
/// majority's.
/// </summary>
internal sealed class StateComparison(ReplicaContext replica, HeardPeers peers, StateChecks checks, LogTime time)
{
    /// <summary>The index of the last proposal made here; until that is applied there is no other.</summary>
    private long _proposedIndex;

    /// <summary>It leads, and nobody can tell which state is right.</summary>
    public bool IsDisputed => replica.IsLeader && checks.IsDisputed;

    /// <summary>A comparison is due, or will be in a while.</summary>
    public bool IsPending => IsKnownToAll && checks.WillBeDue(replica.State.AppliedIndex);

    /// <summary>This replica begins to lead.</summary>
    public void BeginAnew() => _proposedIndex = 0;

    /// <summary>The state is another one than before.</summary>
    public void Reset() => checks.Reset(replica.State.AppliedIndex, replica.NowUs);

    public void ProposeIfDue()
    {
        RawNode raft = replica.Raft;
        CoordinationState state = replica.State;
        // An earlier leader's proposal may still be in the log: only when all before the own term is applied is there none.
        bool isSettled = raft.IsLeader && raft.CommittedInCurrentTerm && state.AppliedIndex >= raft.CommitIndex;
        if (!isSettled || _proposedIndex > state.AppliedIndex)
            return;
        if (IsKnownToAll && checks.IsDue(state.AppliedIndex, replica.NowUs, state.ComparedBytes))
            Propose(new Command { CheckState = Judge() });
    }

    /// <returns>What a majority has found against this replica's state; null: nothing.</returns>
    public string? Applied(CheckState check, long index)
    {
        if (!IsKnownToAll)
            return null;
        CheckMarker before = checks.Marker;
        bool agrees = checks.Applied(check, index, replica.State.ContentsHash(), replica.NowUs);
        return agrees
            ? null
            : $"The state at entry {before.Index} has the hash {before.Hash:x16} here and {check.VerifiedHash:x16} on a majority: "
                + "this replica's storage was changed or damaged. Replace this peer.";
    }

    private bool IsKnownToAll => replica.State.FeatureLevel >= FeatureLevels.StateHashInLog;

    private void Propose(Command command)
    {
        if (replica.Raft.Propose(command.ToByteArray()) != ProposalResult.Appended)
            return;
        _proposedIndex = replica.Raft.LastIndex;
        time.Appended(_proposedIndex);
    }

    private CheckState Judge() => checks.Judge(
        replica.Raft.Configuration.Voters,
        peer => peers.ReportOf(peer) is { } report ? new CheckMarker(report.CheckIndex, report.CheckHash) : default);
}
