using System.Diagnostics;
using System.Globalization;
using Coordinator.Benchmarks.Locks;

namespace Coordinator.Benchmarks.Partitions;

/// <summary>
/// Runs a cold start, a join, a kill and a rolling deployment on one application, and prints a row for each.
/// </summary>
/// <param name="command">The command line that starts an instance.</param>
internal sealed class PartitionScenarioRunner(string system, string[] command, int partitions, PostgresPrimaryStandbyPair database, CancellationToken stopped)
    : IAsyncDisposable
{
    private const int Instances = 5;

    private static readonly TimeSpan MaxSettling = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan QuietPeriod = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan IdlePeriod = TimeSpan.FromSeconds(10);

    private readonly PartitionOwnershipRecorder _log = new(partitions);
    private readonly List<PartitionsAppProcess> _instances = [];

    public static string Head =>
        $"{"",-12}{"partitions",11}  {"scenario",-20}{"covered s",10}{"even s",9}{"longest gap s",15}{"moves",8}{"minimum",9}{"overlaps",10}";

    public async Task RunAsync()
    {
        await ColdStartAsync();
        await JoinAsync();
        await KillAsync();
        await DeployAsync();
        await IdleAsync();
    }

    public async ValueTask DisposeAsync()
    {
        foreach (PartitionsAppProcess instance in _instances)
            await instance.DisposeAsync();
    }

    private async Task ColdStartAsync()
    {
        long launchedAt = Stopwatch.GetTimestamp();
        long[] readyAt = await Task.WhenAll(Enumerable.Range(0, Instances).Select(_ => Start().ReadyAt)).WaitAsync(stopped);
        string remark = $"hosts started after {Seconds(launchedAt, readyAt.Min())} to {Seconds(launchedAt, readyAt.Max())} s";
        await ReportAsync("cold start", launchedAt, minimum: 0, remark);
    }

    private async Task JoinAsync()
    {
        long launchedAt = Stopwatch.GetTimestamp(), readyAt = await Start().ReadyAt.WaitAsync(stopped);
        await ReportAsync("join", launchedAt, partitions / _instances.Count, $"host started after {Seconds(launchedAt, readyAt)} s");
    }

    /// <summary>Kills the newest instance, which does not coordinate the others in either system.</summary>
    private async Task KillAsync()
    {
        int owned = _log.CountsOf([_instances[^1].Pid])[0];
        long killedAt = Stopwatch.GetTimestamp();
        await EndAsync(_instances[^1], "KILL");
        await ReportAsync("kill", killedAt, owned);
    }

    /// <summary>Replaces each instance as Kubernetes does: an old one stops when its successor is ready.</summary>
    private async Task DeployAsync()
    {
        long startedAt = Stopwatch.GetTimestamp();
        foreach (PartitionsAppProcess old in _instances.ToArray())
        {
            await Start().ReadyAt.WaitAsync(stopped);
            await EndAsync(old, "TERM");
        }
        await ReportAsync("rolling deployment", startedAt, partitions, $"replaced after {Seconds(startedAt, Stopwatch.GetTimestamp())} s");
    }

    /// <summary>
    /// Prints the CPU time of the instances, without the JIT compiler's recompilation, and the database's.
    /// </summary>
    private async Task IdleAsync()
    {
        int[] pids = [.. _instances.Select(instance => instance.Pid)];
        int[] backends = ProcessUsageReader.Tree(database.Pid);
        await Task.Delay(IdlePeriod / 2, stopped);
        (TimeSpan instances, TimeSpan server) = (InstancesTime(), ProcessUsageReader.Of(backends));
        await Task.Delay(IdlePeriod, stopped);
        Console.WriteLine(string.Create(
            CultureInfo.InvariantCulture,
            $"{system,-12}{partitions,11}  {"idle",-20}{(InstancesTime() - instances) / IdlePeriod / Instances:P1} of a core for each instance, "
            + $"{(ProcessUsageReader.Of(backends) - server) / IdlePeriod:P1} for PostgreSQL"));

        TimeSpan InstancesTime() => pids.Aggregate(ProcessUsageReader.Of(pids), (time, pid) => time - ProcessUsageReader.OfTieredCompiler(pid));
    }

    private PartitionsAppProcess Start()
    {
        _instances.Add(new PartitionsAppProcess(command, database.Folder, _log));
        return _instances[^1];
    }

    private async Task EndAsync(PartitionsAppProcess instance, string signal)
    {
        await instance.EndAsync(signal).WaitAsync(stopped);
        _instances.Remove(instance);
        await instance.DisposeAsync();
    }

    /// <summary>
    /// Waits until the partitions are spread evenly and have stopped moving, and prints the scenario's row.
    /// </summary>
    private async Task ReportAsync(string scenario, long since, int minimum, string remark = "")
    {
        long waitingSince = Stopwatch.GetTimestamp();
        while (!IsSettled() && Stopwatch.GetElapsedTime(waitingSince) < MaxSettling)
            await Task.Delay(250, stopped);
        if (!IsSettled())
            remark += $" (owned: {string.Join(", ", _log.CountsOf(_instances.Select(instance => instance.Pid)))})";
        PartitionOwnershipRecorder.Summary summary = _log.Summarize(since);
        string covered = _log.IsCovered() ? Seconds(since, summary.CoveredAt) : "not yet", even = IsSettled() ? Seconds(since, _log.ChangedAt) : "not yet";
        Console.WriteLine(string.Create(
            CultureInfo.InvariantCulture,
            $"{system,-12}{partitions,11}  {scenario,-20}{covered,10}{even,9}{summary.LongestGap.TotalSeconds,15:F1}{summary.Moves,8}{minimum,9}"
            + $"{summary.Overlaps,10}  {remark}"));
    }

    private bool IsSettled() => Stopwatch.GetElapsedTime(_log.ChangedAt) >= QuietPeriod && _log.IsCovered()
        && _log.CountsOf(_instances.Select(instance => instance.Pid)) is var counts && counts.Max() - counts.Min() <= 1;

    private static string Seconds(long from, long to) => Stopwatch.GetElapsedTime(from, to).TotalSeconds.ToString("F1", CultureInfo.InvariantCulture);
}
