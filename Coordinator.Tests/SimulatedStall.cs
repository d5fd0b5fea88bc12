using System.Diagnostics;

namespace Coordinator.Tests;

/// <summary>
/// Measures the longest pause of this process since this object was created. A pause is detected when a sleeping thread
/// wakes late. Tests use the result to tolerate delays that were caused only by such a pause.
/// </summary>
internal sealed class SimulatedStall : IDisposable
{
    private static readonly TimeSpan Nap = TimeSpan.FromMilliseconds(20);

    /// <summary>Shorter delays are the ordinary scheduling of a busy machine.</summary>
    private static readonly TimeSpan MinPause = TimeSpan.FromMilliseconds(100);

    private readonly Lock _gate = new();
    private readonly List<(long EndedAt, TimeSpan Length)> _pauses = [];
    private TimeSpan _longest;
    private long _wokenAt = Stopwatch.GetTimestamp();
    private volatile bool _isOver;

    /// <summary>Starts measuring.</summary>
    /// <param name="ofPool">Whether thread pool starvation also counts as a pause.</param>
    public SimulatedStall(bool ofPool = false)
    {
        Thread thread = new(() =>
        {
            while (!_isOver)
            {
                Thread.Sleep(Nap);
                if (ofPool)
                    Task.Run(() => { }).Wait();
                Woken();
            }
        });
        thread.IsBackground = true;
        thread.Start();
    }

    /// <summary>The longest pause, including one that is in progress or has just ended.</summary>
    public TimeSpan Longest
    {
        get
        {
            lock (_gate)
            {
                TimeSpan present = Stopwatch.GetElapsedTime(_wokenAt) - Nap;
                return present > _longest ? present : _longest;
            }
        }
    }

    /// <summary>Returns the largest sum of the pauses that ended within any one period of the given length.</summary>
    public TimeSpan LongestTotalWithin(TimeSpan period)
    {
        lock (_gate)
        {
            // The caller can resume before the measuring thread does.
            Woken();
            return _pauses.Select(last => TotalUntil(last.EndedAt)).DefaultIfEmpty().Max();
        }

        TimeSpan TotalUntil(long end) => TimeSpan.FromTicks(
            _pauses.Where(pause => pause.EndedAt <= end && Stopwatch.GetElapsedTime(pause.EndedAt, end) < period).Sum(pause => pause.Length.Ticks));
    }

    public void Dispose() => _isOver = true;

    private void Woken()
    {
        lock (_gate)
        {
            _longest = Longest;
            long now = Stopwatch.GetTimestamp();
            TimeSpan pause = Stopwatch.GetElapsedTime(_wokenAt, now) - Nap;
            if (pause >= MinPause)
                _pauses.Add((now, pause));
            _wokenAt = now;
        }
    }
}
