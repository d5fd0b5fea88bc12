using static Coordinator.Client.Machine.ClientStateMachineClock;

namespace Coordinator.Client.Machine;

/// <summary>
/// The deterministic state machine that makes all client decisions about connections, sessions, deadlines, retries,
/// cancellation and results.
/// </summary>
/// <remarks>
/// <para>The machine receives timestamped inputs and returns effects through <see cref="TakeEffects"/>. It has no
/// clock, task, thread or randomness of its own, and it is not thread-safe. Each stateful component is a separate type,
/// and this class coordinates them.</para>
/// <para>Invariants: after every input, every session whose deadline has passed is marked as lost. Each caller is
/// completed exactly once.</para>
/// </remarks>
internal sealed partial class ClientStateMachine
{
    private readonly ClientStateMachineOptions _options;
    private readonly ReconnectBackoff _backoff;
    private readonly PendingClientEffects _effects = new();
    private readonly ClientStateMachineClock _clock;
    private readonly SessionList _sessions;
    private readonly ServerConnectionStateMachine _link;
    private readonly LeaderConnectionSwitcher _move;
    private readonly QuorumLossDetector _quorum;
    private readonly ReportedClusterInfo _cluster;
    private readonly WaitingCallers _callers;
    private readonly PendingOperations _open;
    private readonly GroupCountWaiters _groupCountWaiters;
    private readonly KeepAliveSender _keepAliveSender;
    private readonly TakeoverTracker _takeovers;
    private readonly StreamItemDispatcher _streams;
    private readonly GrantManager _holdings;
    private readonly LeaseManager _leases;

    public ClientStateMachine(ClientStateMachineOptions options, DualClockTimestamp now)
    {
        _options = options;
        _backoff = new ReconnectBackoff(options.Seed, options.MaxBackoff);
        _clock = new ClientStateMachineClock(options, now);
        _sessions = new SessionList(options);
        _link = new ServerConnectionStateMachine(options, _clock, _effects, _backoff, _sessions);
        _move = new LeaderConnectionSwitcher(options, _clock, _effects, _backoff, _link);
        _quorum = new QuorumLossDetector(options, _clock, _backoff, _link, _sessions);
        _cluster = new ReportedClusterInfo(options.Groups);
        _callers = new WaitingCallers(options, _effects);
        _open = new PendingOperations(options, _clock, _effects, _backoff, _link, _quorum, _cluster);
        _groupCountWaiters = new GroupCountWaiters(_cluster, _callers, _open);
        _keepAliveSender = new KeepAliveSender(options, _clock, _effects, _link, _quorum, _sessions, _open);
        _takeovers = new TakeoverTracker(options, _clock, _effects, _sessions);
        _streams = new StreamItemDispatcher(options, _effects, _callers, _open);
        _holdings = new GrantManager(options, _clock, _effects, _link, _sessions, _callers, _open, _streams);
        _leases = new LeaseManager(options, _clock, _effects, _callers, _open);
    }

    /// <inheritdoc cref="PendingClientEffects.Take"/>
    public IReadOnlyList<ClientEffect> TakeEffects() => _effects.Take();

    public void Tick(DualClockTimestamp now)
    {
        Advance(now);
        Work();
    }

    /// <summary>
    /// Handles a notification that another state machine of this client has started or finished revoking an abandoned
    /// write. This state machine delays its later requests until the revocation finishes.
    /// </summary>
    public void OnForeignRevocation(ClientEffect.RevocationChanged change, DualClockTimestamp now)
    {
        Advance(now);
        if (change.IsOpen)
            _open.AddBarrier(change.Revocation);
        else
            _open.RemoveBarrier(change.Revocation);
        Work();
    }

    /// <summary>Returns the latest monotonic time at which <see cref="Tick"/> must be called.</summary>
    public TimeSpan NextTick()
    {
        TimeSpan next = Earlier(_open.NextDue, Earlier(NextLinkDue(), NextSessionDue()));
        next = Earlier(next, Earlier(_holdings.NextDue, _leases.NextDue));
        next = Earlier(next, _stopped ? TimeSpan.MaxValue : _takeovers.NextDue);
        return _clock.RequestTick(Earlier(next, _stopped ? TimeSpan.MaxValue : _stopBy));
    }

    /// <summary>Advances the clock and processes all expired deadlines before an input is handled.</summary>
    private void Advance(DualClockTimestamp now)
    {
        _clock.Advance(now);
        LoseOverdueSessions();
        if (_clock.BeginWallCheck())
        {
            _holdings.ResetTimers();
            _leases.ResetTimers();
        }
        _holdings.LoseOverdue();
        _leases.LoseOverdue();
        CheckLink();
        while (_open.TakeDue() is { } due)
            OnDue(due);
    }

    /// <summary>
    /// Connects if necessary and sends all keep-alives, renewals and requests that are ready to be sent.
    /// </summary>
    private void Work()
    {
        if (_stopped)
            return;
        if (IsStopping && (_open.Count == 0 || _clock.Monotonic >= _stopBy))
        {
            Stop();
            return;
        }
        RejectWithoutSession();
        if (_link.IsIdle && IsLinkNeeded)
            _link.Connect();
        ContinueMove();
        _takeovers.RequestDue();
        if (!_link.IsReady)
            return;
        _keepAliveSender.SendDue();
        _open.SendUnblocked();
        _leases.SendDueRenewals();
        CheckQuorum();
        OpenSessionIfNeeded();
        SendUnsent();
        EndDrainedSessions();
    }
}
