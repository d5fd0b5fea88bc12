using System.Collections.Concurrent;
using System.Diagnostics;

namespace Coordinator.Tests.Guarantees.Signals;

/// <summary>Compares the health check of each process with its ability to serve during an event.</summary>
internal sealed class HealthObserver : IAsyncDisposable
{
    /// <summary>The time after which a signal must be true, as docs/internals/testing.md states it.</summary>
    public static readonly TimeSpan DetectionTime = TimeSpan.FromSeconds(10);

    /// <summary>The time within which a process must respond to a probe.</summary>
    public static readonly TimeSpan ProbeTimeout = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(500);

    private readonly Func<IEnumerable<ISignalSource>> _sources;
    private readonly ConcurrentDictionary<string, long> _wrongSince = [];
    private readonly ConcurrentDictionary<string, bool> _violators = [];
    private readonly Task _sampling;
    private volatile bool _isOver;

    /// <param name="sources">Returns the current processes.</param>
    public HealthObserver(Func<IEnumerable<ISignalSource>> sources)
    {
        _sources = sources;
        _sampling = Task.Run(SampleAsync);
    }

    /// <summary>Asserts that all processes stop reporting Healthy in time, without sending any other request.</summary>
    public static async Task AssertNotHealthyAsync(IEnumerable<ISignalSource> sources)
    {
        long failedAt = Stopwatch.GetTimestamp();
        foreach (ISignalSource source in sources)
        {
            while (await source.IsHealthyAsync(CancellationToken.None))
            {
                TimingAssert.True(Stopwatch.GetElapsedTime(failedAt) <= DetectionTime, $"{source.Name} is still Healthy after {DetectionTime}.");
                await Task.Delay(Interval);
            }
        }
    }

    /// <summary>Call this method after the event's failure has been repaired.</summary>
    public async Task AssertTrueAsync()
    {
        foreach (ISignalSource source in _sources())
            await UntilAsync(async () => await ProbeAsync(source) is (true, true), $"{source.Name} is healthy and serves again");

        await DisposeAsync();
        TimingAssert.True(_violators.IsEmpty, $"Healthy for {DetectionTime} without serving: {string.Join(", ", _violators.Keys)}");
    }

    public async ValueTask DisposeAsync()
    {
        _isOver = true;
        await _sampling;
    }

    private static async Task<(bool IsHealthy, bool Serves)> ProbeAsync(ISignalSource source)
    {
        using CancellationTokenSource timeout = new(ProbeTimeout);
        bool[] results = await Task.WhenAll(source.IsHealthyAsync(timeout.Token), source.ServesAsync(timeout.Token));
        return (results[0], results[1]);
    }

    private async Task SampleAsync()
    {
        while (!_isOver)
        {
            await Task.WhenAll(_sources().Select(CompareAsync));
            await Task.Delay(Interval);
        }
    }

    private async Task CompareAsync(ISignalSource source)
    {
        long startedAt = Stopwatch.GetTimestamp();
        if (await ProbeAsync(source) is not (IsHealthy: true, Serves: false))
            _wrongSince.TryRemove(source.Name, out _);
        else if (Stopwatch.GetElapsedTime(_wrongSince.GetOrAdd(source.Name, startedAt), startedAt) > DetectionTime)
            _violators[source.Name] = true;
    }
}
