using Coordinator.Replica.State;

namespace Coordinator.Tests.Upgrade;

/// <summary>
/// Runs load-generating processes from the previous release and from this build, and verifies what they report.
/// </summary>
internal sealed class MixedLoad(string previousAssembly) : IDisposable
{
    private readonly List<LoadProcess> _all = [];
    private readonly List<LoadProcess> _running = [];
    private bool _isChecked;

    public LoadProcess Start(bool isPrevious, params string[] args)
    {
        LoadProcess process = new($"{(isPrevious ? "old" : "new")}-{_all.Count}", isPrevious ? previousAssembly : typeof(LoadProgram).Assembly.Location, args);
        _all.Add(process);
        _running.Add(process);
        return process;
    }

    public Task ProgressAsync() => Task.WhenAll(_running.Select(process => process.ProgressAsync()));

    public Task StopAsync(LoadProcess process)
    {
        _running.Remove(process);
        return process.StopAsync();
    }

    /// <summary>Asserts that the feature level has not been raised, so that a rollback is still possible.</summary>
    /// <param name="isPrevious">
    /// Whether the servers run the previous release. That release reports <c>CanGoBack</c> as false, because there the
    /// property describes a rollback to an even earlier release.
    /// </param>
    public async Task AssertUnconfirmedAsync(bool isPrevious)
    {
        (int level, _, bool canGoBack) = await _running[^1].RunAsync("describe");
        Assert.Equal((FeatureLevels.KnownBefore, !isPrevious), (level, canGoBack));
    }

    public async Task ConfirmUpgradeAsync()
    {
        // Retry the confirmation, which is idempotent. The leader rejects the confirmation until every restarted member
        // has contacted the leader. Other servers also report the new feature level only after a delay.
        await UntilAsync(
            async () => await _running[^1].RunAsync($"confirm {FeatureLevels.Known}") == (FeatureLevels.Known, FeatureLevels.Known, false),
            "the upgrade is confirmed");
        await ProgressAsync();
    }

    /// <summary>
    /// Stops the processes one at a time, always starting with the current leader of their election, and verifies their
    /// reports.
    /// </summary>
    /// <returns>A summary for the test output.</returns>
    public async Task<string> EndAsync()
    {
        while (_running.Count > 0)
        {
            await _running[0].UntilAsync(() => _running.Exists(process => process.IsLeader), "seen a standby take over");
            // Let the remaining processes increment the counter again. If a write of a stopped process was lost, they
            // report a duplicate value.
            await ProgressAsync();
            await StopAsync(_running.First(process => process.IsLeader));
        }

        _isChecked = true;
        long[] writes = [.. _all.SelectMany(process => process.Writes).Order()];
        Assert.Equal(Enumerable.Range(1, writes.Length).Select(value => (long)value), writes);
        HeldInterval[] intervals = [.. _all.SelectMany(process => process.Intervals)];
        Assert.Empty(Violations(intervals));
        return $"{_all.Count} processes, {writes.Length} confirmed writes, {intervals.Length} held intervals.";
    }

    public void Dispose()
    {
        try
        {
            // A timeout must not hide an earlier violation, because CI retries a test that timed out. The counter
            // values can have gaps here, because a running process might not have reported its last write.
            if (!_isChecked)
            {
                Assert.Distinct(_all.SelectMany(process => process.Writes));
                Assert.Empty(Violations(_all.SelectMany(process => process.Intervals)));
            }
        }
        finally
        {
            _all.ForEach(process => process.Dispose());
        }
    }

    /// <summary>
    /// Returns the violations of mutual exclusion. An interval in which a lock was held exclusively must not overlap
    /// any other interval of the same lock. It must also have a higher fencing token than all earlier intervals.
    /// </summary>
    internal static IEnumerable<string> Violations(IEnumerable<HeldInterval> intervals) =>
        from name in intervals.GroupBy(interval => interval.Name)
        let ordered = name.OrderBy(interval => interval.From).ToArray()
        from index in Enumerable.Range(0, ordered.Length)
        let later = ordered[index]
        from earlier in ordered.Take(index)
        where !(earlier.IsShared && later.IsShared)
        // An equal token is allowed if the later interval is shared, because a lock keeps its token when it is
        // downgraded.
        where earlier.To > later.From || later.Token < earlier.Token || (later.Token == earlier.Token && !later.IsShared)
        select $"{later} conflicts with {earlier}";
}
