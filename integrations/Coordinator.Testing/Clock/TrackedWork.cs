using System.Diagnostics;

namespace Coordinator.Testing.Clock;

/// <summary>
/// One job run, leader service, partition, startup task or call of a partition source, and what it currently awaits.
/// The lock of the <see cref="ApplicationWorkTracker"/> protects the state.
/// </summary>
/// <remarks>
/// An armed timer does not prove that the work is idle, because the timer can be periodic or a timeout. An open
/// database or HTTP request therefore takes precedence. The exception is a wait that begins after the first result has
/// arrived, as in a loop over a data reader, whose activity stays open until the loop ends.
/// </remarks>
internal sealed class TrackedWork(ApplicationWorkTracker tracker, string description, bool isFinite, Func<bool> isPaused) : IDisposable
{
    /// <summary>The real time that is allowed for an HTTP body, because the activity ends with the headers.</summary>
    private static readonly TimeSpan BodyTime = TimeSpan.FromMilliseconds(50);

    private static readonly AsyncLocal<TrackedWork?> OfFlow = new();

    private readonly HashSet<Wait> _waits = [];
    private readonly HashSet<Activity> _commands = [];
    private int _httpRequests;
    private bool _awaitsResponse;
    private bool _mightReadBody;
    private long? _bodySince;
    private bool _hasEnded;

    /// <summary>The latest wait, if it began between two rows of a data reader and no I/O has followed.</summary>
    private Wait? _betweenRows;

    /// <summary>The work of the calling flow, or <see langword="null"/> if the flow is not tracked.</summary>
    public static TrackedWork? Current
    {
        get => OfFlow.Value;
        set => OfFlow.Value = value;
    }

    public string Description => description;

    public bool CanBeBusy => !_hasEnded && (isFinite || HasHttpWork || HasDatabaseWork);

    private bool HasHttpWork => _httpRequests > 0 || _mightReadBody;

    private bool HasDatabaseWork => _awaitsResponse || _commands.Count > 0;

    private bool AwaitsDatabase => _awaitsResponse || (_commands.Count > 0 && (_betweenRows is null || !_waits.Contains(_betweenRows)));

    /// <summary>Returns whether the work is expected to continue without simulated time.</summary>
    public bool IsBusy(bool awaitsEnd)
    {
        bool awaitsIo = _httpRequests > 0 || AwaitsDatabase || MightReadBody();
        bool runsToEnd = awaitsEnd && isFinite && _waits.Count == 0;
        return (awaitsIo || runsToEnd) && !isPaused();
    }

    /// <summary>Records that the work awaits simulated time or the cluster, until the result is disposed.</summary>
    public IDisposable BeginWait()
    {
        Wait wait = new(this);
        Change(() =>
        {
            (_betweenRows, _mightReadBody) = (_commands.All(NetworkIOListener.HasResult) ? wait : null, false);
            _waits.Add(wait);
        });
        return wait;
    }

    public void HttpRequestStarted() => OnIO(() => _httpRequests++);

    public void HttpRequestEnded() => OnIO(() => (_httpRequests, _mightReadBody, _bodySince) = (_httpRequests - 1, true, null));

    public void DatabaseActivityStarted(Activity command) => OnIO(() => _commands.Add(command));

    public void DatabaseActivityEnded(Activity command) => OnIO(() =>
    {
        _commands.Remove(command);
        // A command can fail without a response.
        _awaitsResponse = false;
    });

    public void DatabaseRequestSent() => OnIO(() => _awaitsResponse = true);

    public void DatabaseResponded() => OnIO(() => _awaitsResponse = false);

    public void Dispose() => Change(() => _hasEnded = true);

    private bool MightReadBody() => _mightReadBody = _mightReadBody && Stopwatch.GetElapsedTime(_bodySince ??= Stopwatch.GetTimestamp()) < BodyTime;

    private void Change(Action change) => tracker.Change(this, change);

    private void OnIO(Action change) => Change(() =>
    {
        _betweenRows = null;
        change();
    });

    private sealed class Wait(TrackedWork work) : IDisposable
    {
        public void Dispose() => work.Change(() => work._waits.Remove(this));
    }
}
