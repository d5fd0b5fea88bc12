using System.Diagnostics;
using System.Globalization;
using Coordinator.Benchmarks.Locks;

namespace Coordinator.Benchmarks.Takeover;

/// <summary>The result of one round.</summary>
/// <param name="Time">The time until the lock was free, or the longest stall of the healthy instance.</param>
/// <param name="IsKept">Whether the healthy instance kept its lock, or <see langword="null"/> if it held none.</param>
internal sealed record TakeoverResult(TimeSpan Time, bool? IsKept);

/// <summary>One failure that <see cref="TakeoverBenchmark"/> injects into a pair of instances.</summary>
internal sealed record TakeoverScenario(string Name, string Description, Func<TakeoverAppProcessPair, Task<TakeoverResult>> MeasureAsync)
{
    private static readonly TimeSpan MaxRound = TimeSpan.FromMinutes(2);

    /// <summary>The time between the start of the instances and the failure, in which startup work ends.</summary>
    private static readonly TimeSpan SettleTime = TimeSpan.FromSeconds(2.5);

    public static IReadOnlyList<TakeoverScenario> All { get; } =
    [
        new("kill-standby", "the holder is killed", pair => TimeReleaseAsync(pair.Standby, pair.Primary)),
        new("kill-primary", "the holder is killed, and it was the primary", pair => TimeReleaseAsync(pair.Primary, pair.Standby)),
        new("starve", "the primary's thread pool is starved for 6 s", pair => ProbeAsync(pair, () => pair.Primary.RequestAsync("starve 6"))),
        new("half-core", "the primary is killed after load; the standby has half a core", TakeOverWithHalfCoreAsync),
        OnAnotherMachine(ttl: 2, "kill", "killed", primary => primary.KillAsync()),
        OnAnotherMachine(ttl: 2, "pause", "paused", primary => primary.SignalAsync("STOP")),
        OnAnotherMachine(ttl: 3, "kill", "killed", primary => primary.KillAsync()),
        OnAnotherMachine(ttl: 3, "pause", "paused", primary => primary.SignalAsync("STOP")),
    ];

    /// <summary>The session TTL in seconds, or <see langword="null"/> for the default.</summary>
    private int? Ttl { get; init; }

    private bool IsIsolated { get; init; }

    /// <summary>Returns whether a command-line argument selects this row, which any prefix of its name does.</summary>
    public bool Matches(string argument) => Name.StartsWith(argument, StringComparison.Ordinal);

    /// <param name="phase">
    /// A fraction from 0 to 1 that shifts the failure within the keep-alive interval of a short TTL. A failure just
    /// before a keep-alive leaves the least time for the takeover.
    /// </param>
    /// <exception cref="NotSupportedException">This machine cannot run the row.</exception>
    public async Task<TakeoverResult> RunAsync(PostgresPrimaryStandbyPair database, double phase, CancellationToken stopped)
    {
        await using TakeoverAppProcessPair pair = await TakeoverAppProcessPair.StartAsync(database, Ttl, IsIsolated, program: null, stopped);
        await Task.Delay(SettleTime + TimeSpan.FromSeconds(phase * (Ttl ?? 0) / 3), stopped);
        await pair.FindPrimaryAsync(stopped);
        return await MeasureAsync(pair).WaitAsync(MaxRound, stopped);
    }

    private static TakeoverScenario OnAnotherMachine(int ttl, string name, string description, Func<ApplicationProcess, Task> injectFailure) => new(
        $"ttl{ttl}-{name}", $"SessionTtl is {ttl} s; the primary on another machine is {description}",
        pair => ProbeAsync(pair, () => injectFailure(pair.Primary)))
    {
        Ttl = ttl,
        IsIsolated = true,
    };

    private static async Task<TakeoverResult> TimeReleaseAsync(ApplicationProcess holder, ApplicationProcess waiter)
    {
        await holder.RequestAsync("hold");
        Task<string> waiting = waiter.RequestAsync("hold");
        await Task.Delay(TimeSpan.FromMilliseconds(300));
        long startedAt = Stopwatch.GetTimestamp();
        await holder.KillAsync();
        await waiting;
        return new(Stopwatch.GetElapsedTime(startedAt), IsKept: null);
    }

    private static async Task<TakeoverResult> TakeOverWithHalfCoreAsync(TakeoverAppProcessPair pair)
    {
        using CgroupCpuLimiter limit = CgroupCpuLimiter.Apply(pair.Standby.Pid, cores: 0.5);
        // Fill the log, because the standby must replay it.
        await pair.Primary.RequestAsync("load 2");
        return await ProbeAsync(pair, pair.Primary.KillAsync);
    }

    /// <summary>Injects a failure while the standby holds one lock and repeatedly acquires another.</summary>
    private static async Task<TakeoverResult> ProbeAsync(TakeoverAppProcessPair pair, Func<Task> injectFailure)
    {
        await pair.Standby.RequestAsync("hold");
        await pair.Standby.RequestAsync("probe");
        await injectFailure();
        double stall = double.Parse(await pair.Standby.RequestAsync("report"), CultureInfo.InvariantCulture);
        return new(TimeSpan.FromSeconds(stall), !pair.Standby.LostAt.IsCompleted);
    }
}
