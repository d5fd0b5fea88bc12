using System.Diagnostics;
using System.Runtime.InteropServices;

namespace Coordinator.Control;

/// <summary>
/// Handles stop signals. A signal cancels the current wait, or is forwarded to the running child command.
/// </summary>
internal sealed class Signals : IDisposable
{
    private static readonly (PosixSignal Signal, int Number)[] Numbers =
        [(PosixSignal.SIGHUP, 1), (PosixSignal.SIGINT, Interrupt), (PosixSignal.SIGQUIT, Quit), (PosixSignal.SIGTERM, Terminate)];

    private const int Interrupt = 2;
    private const int Quit = 3;
    private const int Terminate = 15;

    /// <summary>A command that exits within this time after a signal may have exited because of it.</summary>
    private static readonly TimeSpan EndsWithin = TimeSpan.FromSeconds(5);

    private readonly CancellationTokenSource _stopping = new();
    private readonly PosixSignalRegistration[] _registrations;
    private readonly Lock _lock = new();
    private readonly HashSet<StartedProcess> _told = [];
    private ProcessFamily? _family;
    private int _process;
    private bool _hasEnded;
    private int _received;
    private volatile int _last;
    private long _lastAt;

    public Signals() => _registrations = [.. Numbers.Select(known => PosixSignalRegistration.Create(known.Signal, context => Handle(context, known.Number)))];

    /// <summary>Canceled by the first signal that arrives while no child command is running.</summary>
    public CancellationToken Stopping => _stopping.Token;

    /// <summary>The number of signals received, including calls to <see cref="Stop"/>.</summary>
    public int Received => Volatile.Read(ref _received);

    /// <summary>Whether a signal was received from outside this process.</summary>
    public bool HasCome => _last != 0;

    /// <summary>Whether the last signal is a keyboard signal, as opposed to one from a system shutdown.</summary>
    public bool IsTyped => _last is Interrupt or Quit;

    /// <summary>
    /// Forwards later signals to the process and its descendants, even after the process has exited. An earlier signal
    /// is forwarded too.
    /// </summary>
    public void PassTo(int process, ProcessFamily family)
    {
        lock (_lock)
        {
            _process = process;
            _family = family;
            _hasEnded = false;
            if (_stopping.IsCancellationRequested)
                Pass(family, Terminate, isTyped: false);
        }
    }

    /// <summary>
    /// Returns the signaled descendants that are still running. Call this after the command has exited.
    /// </summary>
    public IReadOnlyList<StartedProcess> FindLeft()
    {
        lock (_lock)
        {
            _hasEnded = true;
            // If there was no signal, or the command survived it, the processes that it left running are meant to
            // continue.
            if (Received == 0 || _family is null)
                return [];
            if (_family.Living(_told).Count > 0 || Stopwatch.GetElapsedTime(Volatile.Read(ref _lastAt)) < EndsWithin)
                _told.UnionWith(_family.StartedBy(_process, _told));
            return _family.Living(_told);
        }
    }

    /// <summary>Acts as if SIGTERM had been received.</summary>
    public void Stop() => Handle(Terminate);

    /// <summary>Stops forwarding signals.</summary>
    public void TakeBack()
    {
        lock (_lock)
            _family = null;
    }

    public void Dispose()
    {
        foreach (PosixSignalRegistration registration in _registrations)
            registration.Dispose();
        _stopping.Dispose();
    }

    private void Handle(PosixSignalContext context, int number)
    {
        context.Cancel = true;
        _last = number;
        Handle(number);
    }

    private void Handle(int number)
    {
        Volatile.Write(ref _lastAt, Stopwatch.GetTimestamp());
        Interlocked.Increment(ref _received);
        lock (_lock)
        {
            if (_family is null)
                _stopping.Cancel();
            else
                Pass(_family, number, number is Interrupt or Quit && _family.IsInForeground());
        }
    }

    // A signaled shell exits and leaves its children running, so signal all descendants and wait for them.
    private void Pass(ProcessFamily family, int number, bool isTyped)
    {
        _told.UnionWith(family.StartedBy(_process, _told));
        List<int> all = [.. family.Living(_told).Select(one => one.Id)];
        if (!_hasEnded)
            all.Insert(0, _process);
        // A shell's background jobs ignore keyboard signals, so use SIGTERM once the command has exited.
        if (isTyped && _hasEnded)
            number = Terminate;
        // The terminal has already sent the signal to its foreground process group.
        else if (isTyped)
            all.RemoveAll(family.IsInOwnGroup);
        foreach (int id in all)
            family.Send(id, number);
    }
}
