using System.Diagnostics;

namespace Coordinator.Testing.Clock;

/// <summary>
/// Detects a test that hangs because it waits for simulated time that nothing is advancing. It reports such a test
/// after a long period without any activity.
/// </summary>
internal sealed class HungTestDetector : IDisposable
{
    private const int ChecksPerTimeout = 4;

    private readonly TestActivityTracker _activity;
    private readonly SimulatedTimeDriver _driver;
    private readonly Action _found;
    private readonly Timer? _timer;
    private long _seen = -1;
    private int _idleChecks;

    public HungTestDetector(TestActivityTracker activity, SimulatedTimeDriver driver, TimeSpan timeout, Action found)
    {
        (_activity, _driver, _found) = (activity, driver, found);
        if (timeout == Timeout.InfiniteTimeSpan)
            return;
        // The timer must not capture the test's execution context.
        using AsyncFlowControl? flow = ExecutionContext.IsFlowSuppressed() ? null : ExecutionContext.SuppressFlow();
        _timer = new Timer(_ => Check(), null, timeout / ChecksPerTimeout, timeout / ChecksPerTimeout);
    }

    public void Dispose() => _timer?.Dispose();

    private void Check()
    {
        long progress = _activity.Progress;
        bool isNews = progress != _seen || _driver.IsAdvancing || Debugger.IsAttached;
        _seen = progress;
        _idleChecks = isNews ? 0 : _idleChecks + 1;
        if (_idleChecks < ChecksPerTimeout)
            return;
        _idleChecks = 0;
        _found();
    }
}
