using System.Diagnostics;

namespace Coordinator.Benchmarks.Compare;

/// <summary>
/// Shows the current step and the estimated remaining time on one terminal line. It shows nothing if the output is
/// redirected.
/// </summary>
internal sealed class ProgressBar(int steps)
{
    private const int Cells = 20;

    private readonly bool _isShown = !Console.IsErrorRedirected;
    private readonly long _startedAt = Stopwatch.GetTimestamp();
    private int _done;

    public void Begin(string what)
    {
        if (!_isShown)
            return;
        int filled = Cells * _done / steps;
        string rest = _done == 0 ? "" : $", {Stopwatch.GetElapsedTime(_startedAt).TotalMinutes * (steps - _done) / _done:F0} min left";
        Console.Error.Write($"\r\e[K[{new string('#', filled)}{new string('.', Cells - filled)}] {what}{rest}");
    }

    public void End() => _done++;

    /// <summary>Clears the line before other output is written.</summary>
    public void Clear()
    {
        if (_isShown)
            Console.Error.Write("\r\e[K");
    }
}
