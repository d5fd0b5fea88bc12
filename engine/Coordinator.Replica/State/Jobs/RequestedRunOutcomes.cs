using Coordinator.Contracts;

namespace Coordinator.Replica.State.Jobs;

/// <summary>
/// The outcomes of a job's latest requested runs. Invariant: a run ID has at most one outcome, which is final unless
/// another attempt is waiting or in progress.
/// </summary>
/// <remarks>The past runs cannot serve this purpose, because they are fewer than the requests that can wait.</remarks>
internal sealed class RequestedRunOutcomes
{
    private readonly List<RequestedRunOutcome> _outcomes = [];

    public IReadOnlyList<RequestedRunOutcome> OldestFirst => _outcomes;

    /// <summary>The latest due time of a discarded outcome that had an argument, or 0.</summary>
    public long DiscardedArgumentMs { get; set; }

    public RequestedRunOutcome? Find(long runId) => _outcomes.Find(outcome => outcome.Run.RunId == runId);

    public RequestedRunOutcome? FindDueAt(long dueMs) => _outcomes.FindLast(outcome => outcome.Run.DueMs == dueMs);

    public void Record(CompletedJobRun past) => Record(new RequestedRunOutcome(past.Run.Due, StageOf(past.Outcome), past.Message));

    /// <summary>Records a cancellation, unless only the rerun of a successful run was canceled.</summary>
    public void RecordCanceled(JobRunAttempt run)
    {
        if (Find(run.RunId)?.Stage != RequestedRunStage.Succeeded)
            Record(new RequestedRunOutcome(run, RequestedRunStage.Canceled, Message: ""));
    }

    /// <summary>Records an outcome. Does nothing if the run has no ID.</summary>
    public void Record(RequestedRunOutcome outcome)
    {
        if (outcome.Run.RunId == 0)
            return;

        _outcomes.RemoveAll(earlier => earlier.Run.RunId == outcome.Run.RunId);
        _outcomes.Add(outcome);
        Trim(JobRules.RetainedOutcomes);
    }

    /// <summary>Discards the oldest outcomes beyond the given number.</summary>
    public void Trim(int kept)
    {
        for (; _outcomes.Count > kept; _outcomes.RemoveAt(0))
        {
            if (_outcomes[0].Run is { HasArgument: true } run)
                DiscardedArgumentMs = Math.Max(DiscardedArgumentMs, run.DueMs);
        }
    }

    private static RequestedRunStage StageOf(RunOutcome outcome) => outcome switch
    {
        RunOutcome.Succeeded => RequestedRunStage.Succeeded,
        RunOutcome.Failed => RequestedRunStage.Failed,
        RunOutcome.Lost => RequestedRunStage.Lost,
        _ => RequestedRunStage.Stopped,
    };
}

/// <summary>How the latest attempt of a requested run ended.</summary>
internal sealed record RequestedRunOutcome(JobRunAttempt Run, RequestedRunStage Stage, string Message);
