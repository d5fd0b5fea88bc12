using Coordinator.Contracts;

namespace Coordinator.Replica.Instances;

/// <summary>
/// The recent failures of rollouts on application instances. Each failure is handed to a silo repeatedly, and that silo
/// verifies the failure and drops the rollout.
/// </summary>
/// <remarks>
/// A failure is only a claim until a silo has verified it. Claims are therefore kept and limited per identity, so that
/// a false claim does not hide the failure that another identity reports.
/// </remarks>
internal sealed class RecentRolloutFailures
{
    public const int MaxPerIdentity = 32;

    private const int MaxFailures = 8 * MaxPerIdentity;
    private const int RetentionMs = 60_000;
    private const int RepeatedMs = 2_000;

    private readonly List<Failure> _failures = [];

    /// <summary>Records a failure, unless the instance's identity has already reported it.</summary>
    public void Add(ReportInstance report, InstanceRelease rollout, string problem, long nowMs)
    {
        List<Failure> own = _failures.FindAll(failure => failure.Rollout.Reporter.Identity == report.Identity);
        if (own.Exists(failure => failure.Rollout.Id == rollout.Id && failure.Rollout.Key == rollout.Key))
            return;
        // Make room by removing the oldest claim, which silos have had the most time to act on.
        if (own.Count >= MaxPerIdentity || _failures.Count >= MaxFailures)
            _failures.Remove(own.Count > 0 ? own[0] : _failures[0]);
        ReportInstance reporter = new() { Identity = report.Identity, Address = report.Address, Prefix = report.Prefix, Labels = { report.Labels } };
        _failures.Add(new Failure(new FailedRelease { Id = rollout.Id, Key = rollout.Key, Reason = $"{report.Name}: {problem}", Reporter = reporter }, nowMs));
    }

    /// <summary>Returns the failures that have not been handed to a silo recently.</summary>
    public IReadOnlyList<FailedRelease> TakeDue(long nowMs)
    {
        _failures.RemoveAll(failure => nowMs - failure.AtMs >= RetentionMs);
        List<Failure> due = _failures.FindAll(failure => failure.TakenMs is not { } taken || nowMs - taken >= RepeatedMs);
        foreach (Failure failure in due)
            failure.TakenMs = nowMs;
        return due.ConvertAll(failure => failure.Rollout);
    }

    public void Clear() => _failures.Clear();

    private sealed class Failure(FailedRelease rollout, long atMs)
    {
        public FailedRelease Rollout => rollout;

        public long AtMs => atMs;

        public long? TakenMs { get; set; }
    }
}
