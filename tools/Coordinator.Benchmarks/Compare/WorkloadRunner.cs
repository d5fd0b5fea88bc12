using System.Diagnostics;

namespace Coordinator.Benchmarks.Compare;

/// <summary>
/// Runs a workload's loops for a fixed time. Each loop starts its next operation when the previous one has completed.
/// </summary>
internal static class WorkloadRunner
{
    private const double OperationsOfProcessorTime = 10_000;
    private static readonly TimeSpan MaxWarmUp = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan MemoryInterval = TimeSpan.FromMilliseconds(500);

    // The delay prevents a busy loop against a server that fails requests immediately.
    private static readonly TimeSpan PauseAfterFailure = TimeSpan.FromMilliseconds(10);

    public static TimeSpan WarmUpOf(TimeSpan duration) => duration < MaxWarmUp ? duration : MaxWarmUp;

    /// <summary>Puts load on newly started servers without measuring it.</summary>
    public static async Task WarmUpAsync(IBenchmarkTarget contender, BenchmarkCase row, TimeSpan duration, CancellationToken cancellationToken)
    {
        await using Workload workload = await contender.PrepareAsync(row, cancellationToken);
        await RunLoopsAsync(workload, row.Loops, duration, cancellationToken);
    }

    /// <summary>Prepares, warms up and measures one benchmark.</summary>
    /// <exception cref="InvalidOperationException">No operation succeeded.</exception>
    public static async Task<BenchmarkTargetResult> RunAsync(
        IBenchmarkTarget contender, BenchmarkCase row, TimeSpan warmUp, TimeSpan duration, CancellationToken cancellationToken)
    {
        await using Workload workload = await contender.PrepareAsync(row, cancellationToken);
        await RunLoopsAsync(workload, row.Loops, warmUp, cancellationToken);
        return await RunAsync(contender, workload, row, duration, cancellationToken);
    }

    /// <summary>
    /// Measures a workload that is already prepared, so that several workloads can alternate in short time slices.
    /// </summary>
    /// <inheritdoc cref="RunAsync(IBenchmarkTarget,BenchmarkCase,TimeSpan,TimeSpan,CancellationToken)"/>
    public static Task<BenchmarkTargetResult> RunAsync(
        IBenchmarkTarget contender, Workload workload, BenchmarkCase row, TimeSpan duration, CancellationToken cancellationToken) =>
        ObserveAsync(() => Processes(contender), () => SampleAsync(workload, row, duration, cancellationToken), cancellationToken);

    /// <summary>Runs a measurement, and adds the CPU time and memory that the processes used meanwhile.</summary>
    /// <param name="processes">Returns the server processes, followed by the client's process.</param>
    public static async Task<BenchmarkTargetResult> ObserveAsync(
        Func<MeasuredProcessSet[]> processes, Func<Task<MeasurementSample>> measure, CancellationToken cancellationToken)
    {
        Dictionary<int, TimeSpan> allBefore = ProcessUsageReader.OfAll();
        long startedAt = Stopwatch.GetTimestamp();
        MeasuredProcessSet[] before = processes();
        TimeSpan[] timesBefore = [.. before.Select(group => group.ProcessorTime)];
        using var measured = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Task<long> peak = PeakBytesAsync(before[..^1], measured.Token);
        MeasurementSample sample;
        try
        {
            sample = await measure();
        }
        finally
        {
            await measured.CancelAsync();
        }

        MeasuredProcessSet[] after = processes();
        HashSet<int> own = [.. before.Concat(after).SelectMany(group => group.Trees).SelectMany(pids => pids)];
        double otherSeconds = ProcessUsageReader.OfAll().Where(process => !own.Contains(process.Key))
            .Sum(process => Math.Max(0, (process.Value - allBefore.GetValueOrDefault(process.Key)).TotalSeconds));
        return new BenchmarkTargetResult
        {
            OpsPerSecond = sample.Completed / sample.Seconds,
            P50Ms = sample.P50Ms,
            P99Ms = sample.P99Ms,
            P999Ms = sample.P999Ms,
            Failed = sample.Failed,
            OtherCores = otherSeconds / Stopwatch.GetElapsedTime(startedAt).TotalSeconds,
            ProcessorSeconds = after.Select((group, i) => (group.Name, Seconds: (group.ProcessorTime - timesBefore[i]).TotalSeconds))
                .ToDictionary(one => one.Name, one => one.Seconds * OperationsOfProcessorTime / sample.Completed),
            PeakMebibytes = await peak / (double)(1 << 20),
        };
    }

    private static async Task<MeasurementSample> SampleAsync(Workload workload, BenchmarkCase row, TimeSpan duration, CancellationToken cancellationToken)
    {
        long startedAt = Stopwatch.GetTimestamp();
        LoopResult[] loops = await RunLoopsAsync(workload, row.Loops, duration, cancellationToken);
        double seconds = Stopwatch.GetElapsedTime(startedAt).TotalSeconds;
        long[] ticks = [.. loops.SelectMany(loop => loop.Ticks).Order()];
        if (ticks.Length == 0)
        {
            throw new InvalidOperationException(
                $"No operation succeeded within {duration}.", loops.Select(loop => loop.FirstFailure).FirstOrDefault(e => e is not null));
        }
        return new MeasurementSample(
            ticks.Length, loops.Sum(loop => loop.Failed), seconds, Milliseconds(ticks, 0.5), Milliseconds(ticks, 0.99), Milliseconds(ticks, 0.999));
    }

    /// <summary>Returns the processes of the measured system, followed by the benchmark's own process.</summary>
    private static MeasuredProcessSet[] Processes(IBenchmarkTarget contender) =>
        [.. contender.FindProcesses(), new MeasuredProcessSet("client", [[Environment.ProcessId]])];

    private static async Task<long> PeakBytesAsync(MeasuredProcessSet[] servers, CancellationToken ended)
    {
        long peak = 0;
        while (true)
        {
            peak = Math.Max(peak, servers.Sum(group => group.Bytes));
            await Task.Delay(MemoryInterval, ended).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (ended.IsCancellationRequested)
                return peak;
        }
    }

    private static Task<LoopResult[]> RunLoopsAsync(Workload workload, int loops, TimeSpan duration, CancellationToken cancellationToken)
    {
        long endsAt = Stopwatch.GetTimestamp() + (long)(duration.TotalSeconds * Stopwatch.Frequency);
        return Task.WhenAll(Enumerable.Range(0, loops).Select(loop =>
            Task.Run(() => RunLoopAsync(workload, loop, endsAt, cancellationToken), cancellationToken))).WaitAsync(cancellationToken);
    }

    private static async Task<LoopResult> RunLoopAsync(Workload workload, int loop, long endsAt, CancellationToken cancellationToken)
    {
        LoopResult result = new();
        while (Stopwatch.GetTimestamp() < endsAt && !cancellationToken.IsCancellationRequested)
        {
            long startedAt = Stopwatch.GetTimestamp();
            try
            {
                await workload.RunOnceAsync(loop);
                result.Ticks.Add(Stopwatch.GetTimestamp() - startedAt);
            }
            catch (Exception e)
            {
                result.Failed++;
                result.FirstFailure ??= e;
                await Task.Delay(PauseAfterFailure, cancellationToken);
            }
        }
        return result;
    }

    private static double Milliseconds(long[] sorted, double quantile) =>
        sorted[(int)Math.Min(sorted.Length - 1, quantile * sorted.Length)] * 1000.0 / Stopwatch.Frequency;

    private sealed class LoopResult
    {
        public List<long> Ticks { get; } = [];

        public int Failed { get; set; }

        public Exception? FirstFailure { get; set; }
    }
}
