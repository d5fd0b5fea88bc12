using static Coordinator.Client.Machine.MachineClock;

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
internal sealed partial class ClientMachine
{
    private readonly MachineOptions _options;
    private readonly Backoff _backoff;
    private readonly EffectList _effects = new();
    private readonly MachineClock _clock;
    private readonly SessionList _sessions;
    private readonly Link _link;
    private readonly LeaderMove _move;
    private readonly QuorumWatch _quorum;
    private readonly KnownCluster _cluster;
    private readonly Callers _callers;
    private readonly OpenOperations _open;
    private readonly Greetings _greetings;
    private readonly KeepAlives _keepAlives;
    private readonly StreamDelivery _streams;
    private readonly Holdings _holdings;
    private readonly Leases _leases;

    public ClientMachine(MachineOptions options, ClientInstant now)
    {
        _options = options;
        _backoff = new Backoff(options.Seed, options.MaxBackoff);
        _clock = new MachineClock(options, now);
        _sessions = new SessionList(options);
        _link = new Link(options, _clock, _effects, _backoff, _sessions);
        _move = new LeaderMove(options, _clock, _effects, _backoff, _link);
        _quorum = new QuorumWatch(options, _clock, _backoff, _link, _sessions);
        _cluster = new KnownCluster(options.Groups);
        _callers = new Callers(options, _effects);
        _open = new OpenOperations(options, _clock, _effects, _backoff, _link, _quorum, _cluster);
        _greetings = new Greetings(_cluster, _callers, _open);
        _keepAlives = new KeepAlives(options, _clock, _effects, _link, _quorum, _sessions, _open);
        _streams = new StreamDelivery(options, _effects, _callers, _open);
        _holdings = new Holdings(options, _clock, _effects, _link, _sessions, _callers, _open, _streams);
        _leases = new Leases(options, _clock, _effects, _callers, _open);
    }

    /// <inheritdoc cref="EffectList.Take"/>
    public IReadOnlyList<ClientEffect> TakeEffects() => _effects.Take();

    public void Tick(ClientInstant now)
    {
        Advance(now);
        Work();
    }

    /// <summary>
    /// Handles a notification that another state machine of this client has started or finished revoking an abandoned
    /// write. This state machine delays its later requests until the revocation finishes.
    /// </summary>
    public void OnForeignRevocation(ClientEffect.RevocationChanged change, ClientInstant now)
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
        return _clock.AskForTick(Earlier(next, _stopped ? TimeSpan.MaxValue : _stopBy));
    }

    /// <summary>Advances the clock and processes all expired deadlines before an input is handled.</summary>
    private void Advance(ClientInstant now)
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
        if (!_link.IsReady)
            return;
        _keepAlives.SendDue();
        _open.SendUnblocked();
        _leases.SendDueRenewals();
        AskForQuorum();
        OpenSessionIfNeeded();
        SendUnsent();
        EndDrainedSessions();
    }
}
