using System.Runtime.InteropServices;

namespace Coordinator.Silo.Hosting;

/// <summary>
/// Handles Ctrl-C and other stop signals. The first signal starts a graceful shutdown. The process is forced to exit
/// when a second signal arrives or when the shutdown takes longer than <see cref="WaitTimeout"/>. Stopping therefore
/// always takes less than ten seconds.
/// </summary>
internal sealed class StopSignals : IDisposable
{
    public static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(9);

    // Signals within this interval count as one, because a launcher process and a terminal may both forward the same
    // Ctrl-C.
    private static readonly TimeSpan SameSignal = TimeSpan.FromMilliseconds(500);

    private const int InterruptNumber = 2; // SIGINT and SIG_DFL have the same values on Linux and macOS.
    private const nint DefaultHandler = 0;

    private readonly TimeProvider _time;
    private readonly CancellationTokenSource _stopping = new();
    private readonly ManualResetEventSlim _ended = new();
    private readonly List<PosixSignalRegistration> _registrations = [];
    private readonly Action _force;
    private long? _firstAt;

    /// <summary>Registers the signal handlers.</summary>
    /// <param name="force">Terminates the process. It is called on a dedicated thread.</param>
    public StopSignals(Action force, TimeProvider time)
    {
        _force = force;
        _time = time;
        RestoreInterruptHandler();
        foreach (PosixSignal signal in new[]
            { PosixSignal.SIGINT, PosixSignal.SIGTERM, PosixSignal.SIGQUIT, PosixSignal.SIGHUP })
        {
            _registrations.Add(PosixSignalRegistration.Create(signal, OnSignal));
        }
    }

    public CancellationToken Stopping => _stopping.Token;

    /// <summary>The signal or other reason for the stop, or empty if no stop was requested.</summary>
    public string Reason { get; private set; } = "";

    /// <summary>Whether the process is being forced to exit.</summary>
    public bool IsForced { get; private set; }

    public void Dispose()
    {
        _ended.Set();
        _registrations.ForEach(registration => registration.Dispose());
    }

    private void OnSignal(PosixSignalContext context)
    {
        context.Cancel = true;
        Stop(context.Signal == PosixSignal.SIGINT ? "Ctrl-C" : context.Signal.ToString());
    }

    /// <summary>Requests a stop. A repeated request forces the process to exit.</summary>
    public void Stop(string reason)
    {
        lock (_registrations)
        {
            if (_firstAt is { } firstAt)
            {
                if (_time.GetElapsedTime(firstAt) > SameSignal)
                {
                    StartThread(Force);
                }

                return;
            }

            _firstAt = _time.GetTimestamp();
        }

        Reason = reason;

        // Use a thread instead of a timer, so that the forced exit works even if the thread pool is blocked.
        StartThread(() =>
        {
            if (!_ended.Wait(WaitTimeout))
            {
                Force();
            }
        });
        _stopping.Cancel();
    }

    private void Force()
    {
        IsForced = true;
        _force();
    }

    // A shell starts background jobs with SIGINT ignored, and .NET keeps that setting. Restore the default handler, so
    // that a silo in the background can still be stopped with SIGINT.
    private static void RestoreInterruptHandler()
    {
        if (!OperatingSystem.IsWindows())
        {
            SetHandler(InterruptNumber, DefaultHandler);
        }
    }

    private static void StartThread(Action action) => new Thread(() => action()) { IsBackground = true }.Start();

    [DllImport("libc", EntryPoint = "signal")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static extern nint SetHandler(int signal, nint handler);
}
