using Coordinator.Client.Connection;
using Coordinator.Testing.Clock;
using Coordinator.Testing.Silos;

namespace Coordinator.Testing.Clients;

/// <summary>
/// The machine of one client: its clock, its timers, its network. While it is paused its clock stands still and its timers wait,
/// and what it sends and is sent stays on the way; then it finds that time has gone on. Thread-safe.
/// </summary>
internal sealed class TestPlatform(TestTime time, Activity activity, TestGroup group) : TimeProvider, IClientPlatform
{
    private readonly object _gate = new();
    private readonly HashSet<ClientLoop> _loops = [];
    private readonly Dictionary<ClientLoop, int> _finishing = [];
    private readonly HashSet<MemorySocket> _sockets = [];
    private readonly List<PlatformTimer> _late = [];
    private (DateTimeOffset Utc, TimeSpan Skipped)? _pausedAt;
    private bool _isCutOff;

    // What it is sent: up to CatchUp also after a pause.
    private bool _isHeldBack;
    private int _running;

    public override TimeZoneInfo LocalTimeZone => time.LocalTimeZone;

    public override long TimestampFrequency => TimeSpan.TicksPerSecond;

    /// <summary>Its test, which its threads count for.</summary>
    public Activity Activity => activity;

    public TestGroup Group => group;

    public bool HearsNothing
    {
        get
        {
            lock (_gate)
                return IsApart || _isHeldBack;
        }
    }

    private bool IsApart => _pausedAt is not null || _isCutOff;

    /// <summary>For the client.</summary>
    public override DateTimeOffset GetUtcNow()
    {
        lock (_gate)
            return (_pausedAt?.Utc ?? time.GetUtcNow()) - (_pausedAt?.Skipped ?? time.Skipped);
    }

    /// <inheritdoc cref="GetUtcNow"/>
    public override long GetTimestamp() => GetUtcNow().Ticks;

    /// <summary>For the code beside the client.</summary>
    public DateTimeOffset GetApplicationTime()
    {
        lock (_gate)
            return _pausedAt?.Utc ?? time.GetUtcNow();
    }

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
        CreateTimer(callback, state, dueTime, period, isClients: true);

    public PlatformTimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period, bool isClients)
    {
        PlatformTimer timer = new(this, isClients, () => callback(state));
        timer.Begin(isClients
            ? time.CreateClientTimer(timer.Fire)
            : time.CreateTimer(_ => timer.Fire(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan));
        timer.Change(dueTime, period);
        return timer;
    }

    /// <returns>Whether the timer is kept until the platform goes on.</returns>
    public bool IsLate(PlatformTimer timer)
    {
        lock (_gate)
        {
            if (_pausedAt is null)
                return false;
            if (!_late.Contains(timer))
                _late.Add(timer);
            return true;
        }
    }

    public void Forget(PlatformTimer timer)
    {
        lock (_gate)
            _late.Remove(timer);
    }

    public void Pause()
    {
        WaitForRest();
        lock (_gate)
            _pausedAt ??= (time.GetUtcNow(), time.Skipped);
        HoldOrRelease();
    }

    /// <summary>Ends the pause for the code beside the client: it goes on where it stood.</summary>
    public void GoOn()
    {
        PlatformTimer[] late;
        lock (_gate)
        {
            _pausedAt = null;
            late = [.. _late.Where(timer => !timer.IsClients)];
            _late.RemoveAll(timer => !timer.IsClients);
        }
        foreach (PlatformTimer timer in late)
            timer.Fire();
    }

    /// <summary>After <see cref="GoOn"/>: the client finds what is lost, and then hears from the network.</summary>
    public void CatchUp()
    {
        PlatformTimer[] late;
        lock (_gate)
        {
            late = [.. _late];
            _late.Clear();
        }
        foreach (PlatformTimer timer in late)
            timer.Fire();
        HoldOrRelease();
    }

    public void CutOff(bool isCutOff)
    {
        lock (_gate)
            _isCutOff = isCutOff;
        HoldOrRelease();
    }

    public void TimeOut(string message)
    {
        ClientLoop[] loops;
        lock (_gate)
            loops = [.. _loops];
        foreach (ClientLoop loop in loops)
            loop.TimeOut(message);
    }

    public IMessageSocket Connect(Uri silo)
    {
        MemorySocket socket = new(this);
        lock (_gate)
        {
            if (IsApart)
                throw new IOException($"{silo.Host} is not reached: the test has cut this client off.");
            _sockets.Add(socket);
        }
        try
        {
            socket.Open(group.Accept(silo, socket));
            return socket;
        }
        catch
        {
            Closed(socket);
            throw;
        }
    }

    public void Closed(MemorySocket socket)
    {
        lock (_gate)
            _sockets.Remove(socket);
    }

    public void Begin()
    {
        activity.Begin();
        lock (_gate)
            _running++;
    }

    public void BeginCancelling(CancellationToken token)
    {
        Begin();
        // The latest callback is called first.
        token.UnsafeRegister(static queued => ((QueuedWork)queued!).BorrowThread(), activity.Queued);
    }

    public void End()
    {
        QueuedWork.ReturnThread();
        KeyValuePair<ClientLoop, int>[] waiting = [];
        lock (_gate)
        {
            if (--_running == 0)
            {
                Monitor.PulseAll(_gate);
                waiting = [.. _finishing];
                _finishing.Clear();
            }
        }
        // Not here: the caller may be about to wait, and would not hear of it.
        if (waiting.Length > 0)
            ThreadPool.UnsafeQueueUserWorkItem(static loops => Array.ForEach(loops, loop => loop.Key.StopWaiting(loop.Value)), waiting, preferLocal: false);
        activity.End();
    }

    public void Started(ClientLoop loop)
    {
        lock (_gate)
            _loops.Add(loop);
    }

    public void Ended(ClientLoop loop)
    {
        lock (_gate)
        {
            _loops.Remove(loop);
            _finishing.Remove(loop);
        }
    }

    public void Finishing(ClientLoop loop, int number)
    {
        lock (_gate)
            _finishing[loop] = number;
    }

    /// <summary>Until the client has done all that it can do now.</summary>
    public void WaitForRest()
    {
        lock (_gate)
        {
            // A callback of the test's own may block for as long as it likes.
            while (_running > 0 && Monitor.Wait(_gate, Activity.Patience))
                continue;
        }
    }

    private void HoldOrRelease()
    {
        MemorySocket[] sockets;
        bool isApart;
        lock (_gate)
        {
            sockets = [.. _sockets];
            isApart = _isHeldBack = IsApart;
        }
        foreach (MemorySocket socket in sockets)
            socket.Hold(isApart);
    }
}
