using System.Text;
using Coordinator.Replica.State.Access;
using Coordinator.Replica.State.Jobs;
using Coordinator.Replica.State.Locks;
using Coordinator.Replica.State.Sessions;

namespace Coordinator.Replica.State;

/// <summary>
/// Estimates the snapshot size and the memory of the sessions, stored request results, grants, waits and jobs.
/// The estimate is not part of the replicated state. Removing an object subtracts exactly the size that was added for
/// that object.
/// </summary>
internal sealed class StateSizeEstimator
{
    private const int SessionBytes = 80;
    private const int RequestBytes = 100;
    private const int ClaimBytes = 110;
    private const int PartBytes = 50;
    private const int ResourceBytes = 16;
    private const int ReentryBytes = 17;
    private const int JobBytes = 110;
    private const int RunBytes = 50;
    private const int PastRunBytes = 71;
    private const int FollowerBytes = 24;
    private const int RequestedRunBytes = 30;
    private const int ReplacedScheduleBytes = 20;

    /// <summary>
    /// The memory per snapshot byte. A peer that installs a snapshot holds its old state, the snapshot and the new
    /// state, and a character takes two bytes in each state.
    /// </summary>
    private const int MemoryFactor = 5;

    /// <summary>The memory for the object headers, references and index entries of one object in both states.</summary>
    private const int ObjectBytes = 256;

    /// <summary>A session also has lists, and an array of results that keeps its capacity.</summary>
    private const int SessionObjects = 5;

    private long _objects;
    private long _trimmableBytes;

    public long Bytes { get; private set; }

    /// <summary>The memory that a peer needs to hold these objects, and to replace them from a snapshot.</summary>
    public long MemoryBytes => (MemoryFactor * Bytes) + (ObjectBytes * _objects);

    /// <summary>The part of <see cref="MemoryBytes"/> that <see cref="JobHistoryTrimmer"/> can free.</summary>
    public long TrimmableRunBytes => MemoryFactor * _trimmableBytes;

    /// <summary>Returns an upper estimate of what a command adds to <see cref="MemoryBytes"/>.</summary>
    /// <param name="objects">The number of grants, sessions or jobs that the command creates.</param>
    /// <param name="commandBytes">The size of the command. A snapshot stores each of its names twice.</param>
    public static long MaxMemoryOf(int objects, int commandBytes) =>
        (MemoryFactor * (RequestBytes + (2L * commandBytes))) + ((long)objects * ((MemoryFactor * SessionBytes) + (SessionObjects * ObjectBytes)));

    public void Count(Session session) => Count(session, SessionBytes + Of(session.Metadata) + Of(session.Owner));

    /// <summary>
    /// Adds the size of a granted or waiting acquire request to the estimate, or updates that size after a change.
    /// </summary>
    public void Count(LockClaim claim)
    {
        int bytes = ClaimBytes + Of(claim.Label) + Of(claim.TraceId) + Of(claim.Value) + (claim.Lease is { } lease ? Of(lease.Owner) : 0);
        foreach (PerResourceLockClaim part in claim.Parts)
        {
            bytes += PartBytes + Of(part.Resource.Name) + (ReentryBytes * (part.Reentries?.Count ?? 0)) + Of(part.ReleaseRequest?.Reason ?? "");
        }
        Count(claim, bytes);
    }

    /// <summary>Adds the size of a job to the estimate, or updates that size after a change.</summary>
    public void Count(Job job)
    {
        int bytes = JobBytes + Of(job.Name) + Of(job.Schedule) + Of(job.Owner ?? "")
            + (sizeof(ulong) * (job.Replaced.Count + (2 * job.Started.Ranges.Count))) + (FollowerBytes * job.Followers.Count)
            + (job.Run is { } run ? RunBytes + Of(run.Instance) + run.Due.CountRequestBytes() : 0)
            + (4 * sizeof(long) * job.Ledger.Skipped.Count) + (sizeof(long) * job.Canceled.Count);
        foreach (PreviousJobSchedule earlier in job.Earlier)
            bytes += ReplacedScheduleBytes + Of(earlier.Text);
        foreach (WaitingJobRun requested in job.Requested)
            bytes += RequestedRunBytes + requested.Due.CountRequestBytes();

        (int All, int Trimmable) runs = SizeOfPast(job), outcomes = SizeOfOutcomes(job.Outcomes.OldestFirst);
        Count(job, bytes + runs.All + outcomes.All);
        Count(job, new TrimmableJobHistory(runs.Trimmable, outcomes.Trimmable));
    }

    /// <summary>Updates the size estimate when a resource is added or removed.</summary>
    /// <param name="times">1 if the resource is added, or -1 if it is removed.</param>
    public void Count(LockResource resource, int times)
    {
        Bytes += times * (ResourceBytes + Of(resource.Name));
        _objects += times;
    }

    public void Forget(ExpiringItem ended)
    {
        Count(ended, 0);
        if (ended is Job job)
            Count(job, default(TrimmableJobHistory));
    }

    /// <summary>Updates the size estimate when request results are stored or removed.</summary>
    /// <param name="added">The number of added results, which is negative for removals.</param>
    public void CountRequests(int added) => Bytes += (long)added * RequestBytes;

    private void Count(ExpiringItem item, int bytes)
    {
        Bytes += bytes - item.CountedBytes;
        _objects += (Math.Sign(bytes) - Math.Sign(item.CountedBytes)) * (item is Session ? SessionObjects : 1);
        item.CountedBytes = bytes;
    }

    private void Count(Job job, TrimmableJobHistory trimmable)
    {
        _trimmableBytes += trimmable.Bytes - job.Trimmable.Bytes;
        job.Trimmable = trimmable;
    }

    private static (int All, int Trimmable) SizeOfPast(Job job)
    {
        (int all, int trimmable) = (0, 0);
        var needed = JobHistoryTrimmer.NeededRuns.Of(job);
        foreach (CompletedJobRun past in job.Past)
        {
            int bytes = PastRunBytes + Of(past.Run.Instance) + Of(past.Message) + past.Run.Due.CountRequestBytes();
            all += bytes;
            trimmable += needed.Contains(past) ? 0 : bytes;
        }

        return (all, trimmable);
    }

    private static (int All, int Trimmable) SizeOfOutcomes(IReadOnlyList<RequestedRunOutcome> oldestFirst)
    {
        (int all, int trimmable) = (0, 0);
        for (int i = 0; i < oldestFirst.Count; i++)
        {
            all += RequestedRunBytes + oldestFirst[i].Run.CountRequestBytes() + Of(oldestFirst[i].Message);
            if (i < oldestFirst.Count - JobHistoryTrimmer.MinOutcomes)
                trimmable = all;
        }

        return (all, trimmable);
    }

    private static int Of(Principal owner)
    {
        int bytes = Of(owner.Name);
        foreach (string group in owner.Groups)
            bytes += sizeof(int) + Of(group);
        return bytes;
    }

    private static int Of(string text) => Encoding.UTF8.GetByteCount(text);
}
