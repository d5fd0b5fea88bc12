using Coordinator.Replica.State;
using Coordinator.Tests.EndToEnd;

namespace Coordinator.Tests.Upgrade;

/// <summary>Load processes of the previous release and of this build, and the checks of what they reported.</summary>
internal sealed class MixedLoad(string previousAssembly) : IDisposable
{
    private readonly List<LoadProcess> _all = [];
    private readonly List<LoadProcess> _running = [];

    /// <summary>The running processes, oldest first.</summary>
    public IReadOnlyList<LoadProcess> Running => _running;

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

    /// <summary>Asserts that no process has raised the feature level, so that going back is still possible.</summary>
    /// <param name="isPrevious">
    /// Whether the previous release serves. Its CanGoBack refers to an even earlier release.
    /// </param>
    public async Task AssertUnconfirmedAsync(bool isPrevious)
    {
        (int level, _, bool canGoBack) = await _running[^1].RunAsync("describe");
        Assert.Equal((FeatureLevels.KnownBefore, !isPrevious), (level, canGoBack));
    }

    public async Task ConfirmUpgradeAsync()
    {
        // The leader rejects the confirmation until it has heard from each restarted member, and the status of other
        // servers follows with a delay. Confirming again is harmless.
        await RunningCluster.UntilAsync(
            async () => await _running[^1].RunAsync($"confirm {FeatureLevels.Known}") == (FeatureLevels.Known, FeatureLevels.Known, false),
            "the upgrade is confirmed");
        await ProgressAsync();
    }

    /// <summary>Stops the processes, the leader of their election first, and checks their reports.</summary>
    /// <returns>A summary for the test output.</returns>
    public async Task<string> EndAsync()
    {
        while (_running.Count > 0)
        {
            await _running[0].UntilAsync(() => _running.Exists(process => process.IsLeader), "seen a standby take over");
            // Each further increment reads the counter, which reveals a lost write of a process that has stopped.
            await ProgressAsync();
            await StopAsync(_running.First(process => process.IsLeader));
        }

        long[] writes = [.. _all.SelectMany(process => process.Writes).Order()];
        Assert.Equal(Enumerable.Range(1, writes.Length).Select(value => (long)value), writes);
        HeldInterval[] intervals = [.. _all.SelectMany(process => process.Intervals)];
        Assert.Empty(Violations(intervals));
        return $"{_all.Count} processes, {writes.Length} confirmed writes, {intervals.Length} held intervals.";
    }

    public void Dispose() => _all.ForEach(process => process.Dispose());

    /// <summary>
    /// An exclusive interval overlaps no other interval of its name, and has a higher token than all earlier ones.
    /// </summary>
    internal static IEnumerable<string> Violations(IEnumerable<HeldInterval> intervals) =>
        from name in intervals.GroupBy(interval => interval.Name)
        let ordered = name.OrderBy(interval => interval.From).ToArray()
        from index in Enumerable.Range(0, ordered.Length)
        let later = ordered[index]
        from earlier in ordered.Take(index)
        where !(earlier.IsShared && later.IsShared)
        // A downgraded lock keeps its token.
        where earlier.To > later.From || later.Token < earlier.Token || (later.Token == earlier.Token && !later.IsShared)
        select $"{later} conflicts with {earlier}";
}
