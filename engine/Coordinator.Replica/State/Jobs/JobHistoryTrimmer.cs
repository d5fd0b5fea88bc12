using Coordinator.Contracts;

namespace Coordinator.Replica.State.Jobs;

/// <summary>Discards the past runs and outcomes of a job early, because a process has little memory.</summary>
/// <remarks>Invariant: the job keeps all attempts of the runs from which its health is determined.</remarks>
internal static class JobHistoryTrimmer
{
    public const int MinOutcomes = 2;

    public static void Trim(Job job, TrimRecords limits)
    {
        if (limits.OutcomesPerJob > 0)
            job.Outcomes.Trim((int)Math.Clamp(limits.OutcomesPerJob, MinOutcomes, JobRules.RetainedOutcomes));
        if (limits.RunsPerJob == 0)
            return;

        NeededRuns needed = NeededRuns.Of(job);
        while (job.Past.Count > limits.RunsPerJob && job.Past.FindIndex(past => !needed.Contains(past)) is >= 0 and int oldest)
            job.Past.RemoveAt(oldest);
    }

    /// <summary>
    /// The due times of the last two runs, of the last scheduled run, and of the last run without an argument.
    /// </summary>
    public readonly record struct NeededRuns(long? Last, long? Previous, long? Scheduled, long? WithoutArgument)
    {
        public static NeededRuns Of(Job job)
        {
            NeededRuns needed = default;
            foreach (CompletedJobRun past in job.Past)
            {
                JobRunAttempt due = past.Run.Due;
                needed = new(
                    due.DueMs, due.DueMs == needed.Last ? needed.Previous : needed.Last, due.IsAdditional ? needed.Scheduled : due.DueMs,
                    due.HasArgument ? needed.WithoutArgument : due.DueMs);
            }

            return needed;
        }

        public bool Contains(CompletedJobRun past)
        {
            long dueMs = past.Run.Due.DueMs;
            bool isRecent = dueMs == Last || dueMs == Previous;
            bool showsHealthOfSchedule = dueMs == Scheduled || dueMs == WithoutArgument;
            return isRecent || showsHealthOfSchedule;
        }
    }
}

/// <summary>The size of the past runs and outcomes that <see cref="JobHistoryTrimmer"/> can discard.</summary>
internal readonly record struct TrimmableJobHistory(int RunBytes, int OutcomeBytes)
{
    public int Bytes => RunBytes + OutcomeBytes;
}
