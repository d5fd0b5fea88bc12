namespace Coordinator.Testing.Clock;

/// <summary>
/// Reads the thread pool's counters to detect that the pool has no running or queued work. The alternative is to queue
/// a probe work item, which is slow on a busy machine. Threads that are permanently occupied by other code, such as the
/// test runner, are not counted.
/// </summary>
internal sealed class ThreadPoolIdleDetector
{
    private const int MaxSpins = 30;
    private const int SpinLength = 50;

    /// <summary>
    /// The maximum number of 1 ms sleeps while waiting for the thread pool to become idle. A pool thread that has just
    /// finished its work might be descheduled before it is counted as free.
    /// </summary>
    private const int MaxSleeps = 10;

    private int _others = -1;
    private bool _isShared;

    /// <summary>
    /// Returns whether the thread pool is idle. It returns <see langword="false"/> if the pool is busy, or if other
    /// tests share it and its state is unknown.
    /// </summary>
    public bool IsSeen()
    {
        for (int look = 0; look < (_isShared ? MaxSpins : MaxSpins + MaxSleeps); look++)
        {
            int busy = CountBusy();
            if (busy <= _others && ThreadPool.PendingWorkItemCount == 0)
            {
                (_others, _isShared) = (busy, false);
                return true;
            }
            if (look < MaxSpins)
                Thread.SpinWait(SpinLength);
            else
                Thread.Sleep(1);
        }
        _isShared = true;
        return false;
    }

    /// <summary>
    /// Records the current number of busy pool threads as the baseline that counts as idle. Call this method when the
    /// test's own work is known to be complete.
    /// </summary>
    public void Learn()
    {
        if (_others < 0 && ThreadPool.PendingWorkItemCount == 0)
            (_others, _isShared) = (CountBusy(), false);
    }

    private static int CountBusy()
    {
        ThreadPool.GetMaxThreads(out int most, out _);
        ThreadPool.GetAvailableThreads(out int free, out _);
        return most - free;
    }
}
