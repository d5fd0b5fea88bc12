using Coordinator.Contracts;
using Coordinator.Raft;
using Coordinator.Replica.Leadership;
using Coordinator.Replica.State;
using Coordinator.Replica.State.Jobs;
using Google.Protobuf;

namespace Coordinator.Replica.Memory;

/// <summary>
/// Makes a group discard its oldest past grants, job failures and job runs when they outgrow their share of the heap.
/// Releases add these records, and a release is never rejected.
/// </summary>
/// <remarks>
/// A group can keep more past grants and failures than its even part of the share until the share is used up. Those
/// records therefore take at most twice the share in a process. Job runs have an even part of another share.
/// </remarks>
internal sealed class RecordTrimProposer(ReplicaContext replica, MemoryLimitChecker memory, LogTimeTracker time)
{
    private (Term Term, long Index) _proposed;

    public void ProposeIfDue()
    {
        bool canPropose = replica.IsLeader && replica.State.FeatureLevel >= FeatureLevels.TrimmedRecords;
        bool isPending = _proposed.Term == replica.Raft.Term && _proposed.Index > replica.State.AppliedIndex;
        if (!canPropose || isPending || replica.Options.Memory is not { } limits || FindDueTrim(limits) is not { } trim)
            return;

        // The entry has no stamp, so it can neither end nor grant anything.
        if (replica.Raft.Propose(new Command { TrimRecords = trim }.ToByteArray(), 0) != ProposalResult.Appended)
            return;

        time.Appended(replica.Raft.LastIndex);
        _proposed = (replica.Raft.Term, replica.Raft.LastIndex);
    }

    private TrimRecords? FindDueTrim(MemoryLimits limits)
    {
        long share = memory.FindSmallestHeap(limits).RecordBytes;
        long evenPart = share / limits.Account.Groups / Math.Max(1, limits.Account.LocalPeers);

        // A trim frees a quarter, so that it is rare.
        if (replica.State.TrimmableBytes > evenPart && limits.Account.AllSettings.Records > share)
            return new TrimRecords { MaxBytes = evenPart / 4 * 3 };

        return replica.State.TrimmableRunBytes > evenPart ? ShortenJobHistory() : null;
    }

    /// <summary>Shortens the longest lists by a quarter. Outcomes go last, because callers wait for them.</summary>
    private TrimRecords ShortenJobHistory()
    {
        (int runs, int outcomes) = (0, 0);
        foreach (Job job in replica.State.Jobs.ByName.All())
        {
            runs = Math.Max(runs, job.Trimmable.RunBytes > 0 ? job.Past.Count : 0);
            outcomes = Math.Max(outcomes, job.Outcomes.OldestFirst.Count);
        }

        return runs > 0
            ? new TrimRecords { MaxBytes = long.MaxValue, RunsPerJob = (uint)(runs * 3 / 4) }
            : new TrimRecords { MaxBytes = long.MaxValue, OutcomesPerJob = (uint)(outcomes * 3 / 4) };
    }
}
