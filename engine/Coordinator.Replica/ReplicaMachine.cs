using Coordinator.Contracts;
using Coordinator.Raft;
using Coordinator.Replica.State;
using Coordinator.Replica.Storage;

namespace Coordinator.Replica;

/// <summary>
/// One replica of one group: Raft, the coordination state, open requests, and the order of persisting and sending. A
/// pure machine: a turn is <see cref="BeginTurn(long, long)"/>, any number of events, <see cref="EndTurn"/>; what comes out is
/// <see cref="ReplicaEffects"/>. Invariant: nothing that names a term, a vote, or a log leaves before it is durable;
/// nothing is answered before a quorum has it.
/// </summary>
public sealed class ReplicaMachine
{
    private readonly ReplicaContext _replica;
    private readonly ReplicaService _service;
    private readonly HeardPeers _peers;
    private readonly LogTime _time;
    private readonly HoldBackEnd _holdBack;
    private readonly EpochChecks _epochs;
    private readonly StorageHistoryCheck _history;
    private readonly StorageStall _stall;
    private readonly Quiescence _quiescence;
    private readonly ElectionAttempts _elections;
    private readonly LeadershipTransfer _transfer;
    private readonly LeaderWarnings _warnings;
    private readonly StateComparison _comparison;
    private readonly ReplicaSnapshots _snapshots;
    private readonly CommandAnswers _commands;
    private readonly Proposer _proposer;
    private readonly FeatureLevelRaises _raises;
    private readonly ReadAnswers _reads;
    private readonly WatchAnswers _watches;
    private readonly EntryApplier _applier;
    private readonly IncomingMessages _incoming;
    private readonly OutgoingMessages _outgoing;
    private ulong _activationCount;
    private long _tickedUs;

    /// <param name="loaded">From an activation that has committed (rule 2).</param>
    /// <param name="nowUs">Monotonic time, microseconds; its zero is of no importance.</param>
    /// <param name="evidence">What to compare the storage with before it takes part; null: it takes part at once.</param>
    /// <remarks>
    /// A stored state of a feature level that this program does not support stops the replica at once; damaged storage
    /// quarantines it.
    /// </remarks>
    /// <exception cref="InvalidDataException">The stored snapshot does not hold a state.</exception>
    public ReplicaMachine(ReplicaOptions options, LoadedPeer loaded, long nowUs, StorageEvidence? evidence = null)
    {
        ArgumentNullException.ThrowIfNull(options);
        ArgumentNullException.ThrowIfNull(loaded);
        int level = loaded.Damage is null ? CoordinationState.ReadFeatureLevel(loaded.Snapshot.Data) : 0;
        if (level > options.SupportedLevel || loaded.Damage is not null)
            loaded = loaded.WithBlankState();
        _replica = new ReplicaContext(options, loaded.Key, CoordinationState.ReadSnapshot(loaded.Snapshot.Data), nowUs);
        _tickedUs = nowUs;
        var checks = new StateChecks(options);
        var rounds = new ReadRounds(options.TickUs * options.HeartbeatTicks * 2);
        _peers = new HeardPeers(_replica, checks);
        _time = new LogTime(_replica, _peers);
        _holdBack = new HoldBackEnd(_replica, _time);
        var envelopes = new Envelopes(_replica, _peers, checks, _time);
        _epochs = new EpochChecks(_replica, rounds);
        _history = new StorageHistoryCheck(_replica, _peers, envelopes, _epochs);
        _stall = new StorageStall(_replica, _epochs);
        _quiescence = new Quiescence(_replica, _peers, envelopes, Woken);
        _elections = new ElectionAttempts(_replica);
        _transfer = new LeadershipTransfer(_replica, _stall);
        _warnings = new LeaderWarnings(_replica, _peers);
        _comparison = new StateComparison(_replica, _peers, checks, _time);
        _snapshots = new ReplicaSnapshots(_replica, _peers);
        _commands = new CommandAnswers(_replica, _time);
        _raises = new FeatureLevelRaises(_replica, _peers, _commands);
        var peerChanges = new PeerChangeRequests(_replica, _peers, _quiescence, _commands);
        _proposer = new Proposer(_replica, _time, _commands, new CommandChecks(_replica, _commands), _transfer, peerChanges, _raises);
        _watches = new WatchAnswers(_replica, rounds, _quiescence, _time);
        _reads = new ReadAnswers(_replica, rounds, _epochs, _time, _snapshots, _watches);
        _service = new ReplicaService(_replica, _quiescence, _time, _history, _commands, _proposer, _reads, _watches);
        _applier = new EntryApplier(_replica, _service, _history, _comparison, _quiescence, _commands, _watches);
        _incoming = new IncomingMessages(_replica, _service, _peers, _history, _epochs, _quiescence, _time, _commands, DrainRaft);
        _outgoing = new OutgoingMessages(_replica, envelopes, _epochs, _stall, _quiescence, _snapshots);

        _applier.StateLoaded();
        _history.Sightings.Load(loaded.Sightings);
        Activate(loaded);
        if (level > options.SupportedLevel)
            Halt(ServiceState.Stopped, FeatureLevels.Unsupported(level, options.SupportedLevel));
        else if (loaded.Damage is { } damage)
            Halt(ServiceState.Quarantined, damage);
        else
            _applier.MembershipChanged();
        if (evidence is not null)
            CompareStorage(evidence);
    }

    public ServiceState Service => _replica.Service;

    public string? Detail => _service.Detail;

    public PeerKey Key => _replica.Key;

    public bool IsLeader => _replica.IsLeader;

    /// <summary>The state as applied so far: for serializable reads and for checks.</summary>
    public CoordinationState State => _replica.State;

    /// <summary>For checks: the Raft core of the present activation.</summary>
    public RawNode Raft => _replica.Raft;

    /// <summary>Until the next input it needs no tick, and asks nothing of its storage.</summary>
    public bool IsQuiesced => _quiescence.IsQuiesced;

    /// <summary>For checks: Raft has a snapshot that the state has not.</summary>
    internal bool IsInstalling => _replica.Writes.Installing is not null;

    /// <summary>For checks.</summary>
    internal AppliedHook? Applied
    {
        get => _applier.Hook;
        set => _applier.Hook = value;
    }

    /// <summary>
    /// Begins a turn and keeps the last wall-clock time. A leader that never receives a wall-clock time records no
    /// times of day and starts no scheduled jobs.
    /// </summary>
    public void BeginTurn(long nowUs) => BeginTurn(nowUs, _replica.UnixMs);

    /// <param name="nowUs">As at the creation.</param>
    /// <param name="unixMs">The silo's wall clock. It holds back the runs of jobs while this replica leads, and does nothing else.</param>
    public void BeginTurn(long nowUs, long unixMs)
    {
        _replica.UnixMs = unixMs;
        _replica.Effects.Clear();
        _replica.NowUs = Math.Max(_replica.NowUs, nowUs);
    }

    /// <summary>Ends the turn: proposes what was asked for, ticks, and gives out the work.</summary>
    public ReplicaEffects EndTurn()
    {
        if (!IsQuiesced)
            _time.Advance();
        DrainRaft();
        if (Service == ServiceState.Comparing && _history.Compare() is { } waitsFor)
            _service.Detail = waitsFor;
        _history.Record();
        if (Service == ServiceState.Running && !IsQuiesced)
        {
            _proposer.Propose();
            _comparison.ProposeIfDue();
            _reads.BeginRound();
            Tick();
            DrainRaft();
        }
        // What it applied may have ended its service.
        if (Service == ServiceState.Running)
        {
            _reads.Serve();
            BeginStorageWork();
        }
        else
        {
            _proposer.Refuse();
        }
        _service.DropWorkIfTakenOut();
        _reads.ServeBehind();
        _watches.ServeChanged();
        _commands.FailOverdue();
        _reads.RefuseOverdue();
        _watches.EndTurn();
        _quiescence.EndTurn(IsIdle() && _epochs.IsIdle);
        _quiescence.CallOthers();
        return _replica.Effects;
    }

    public ReplicaStatus GetStatus() => new(
        Key.Peer, Service, Raft.State, Service == ServiceState.Running ? Raft.Leader : PeerId.None, Raft.Term,
        _replica.Stored.Epoch, Raft.LastIndex, Raft.CommitIndex, State.AppliedIndex, _replica.Writes.SnapshotInForce.Index,
        State.Revision, State.SessionCount, IsServing, _replica.Writes.StoredCommitIndex, State.Membership,
        _applier.MembershipIndex, State.FeatureLevel, _comparison.IsDisputed, Detail)
    {
        Holdings = State.HoldingCount,
        Waiters = State.WaitingCount,
        Jobs = State.Jobs.ByName.Count,
        Keys = State.KeyCount,
        ConfigurationBytes = State.ConfigurationBytes,
        HeldBackUntilMs = _holdBack.ToUnixMs(),
        Watches = _watches.OpenCount,
        IsOutdated = _history.IsOutdated,
        IsQuiesced = IsQuiesced,
        IsCatchingUp = !IsLeader && _peers.LeadersCommitIndex - State.AppliedIndex > _replica.Options.PromotionLagMax,
        PossibleLevel = !IsLeader ? 0 : State.FeatureLevel >= _replica.Options.SupportedLevel ? State.FeatureLevel : _raises.LevelOfAll(),
    };

    /// <summary>Jobs that have not succeeded in time. Costs a walk over all of them, and wakes nobody.</summary>
    public int CountLateJobs() => LateJobs.Count(State.Jobs, _replica.UnixMs);

    /// <summary>Waits that an operator should look at, as the leader knows them. Costs a walk over all of them, and wakes nobody.</summary>
    public LongWaits FindLongWaits() => State.FindLongWaits(_time.NowUs);

    /// <summary>A Raft message from another peer.</summary>
    public void Receive(Envelope envelope)
    {
        ArgumentNullException.ThrowIfNull(envelope);
        _incoming.Receive(envelope);
    }

    /// <summary>The transport could not reach a peer.</summary>
    public void ReportUnreachable(PeerId peer)
    {
        // From who sleeps nothing is on its way to anybody: a follower's death is no reason to wake all groups at once.
        if (Service == ServiceState.Running && !IsQuiesced)
            Raft.ReportUnreachable(peer);
    }

    /// <summary>What became of sending a snapshot.</summary>
    public void ReportSnapshot(PeerId peer, SnapshotStatus status)
    {
        if (Service != ServiceState.Running)
            return;
        _quiescence.Wake();
        Raft.ReportSnapshot(peer, status);
    }

    /// <summary>Asks for an election now instead of after the time-out: all peers have just been started.</summary>
    public void Campaign()
    {
        _quiescence.Touch();
        _elections.Campaign();
    }

    /// <summary>
    /// For so long another replica is left to begin the first election: this one votes, and asks for votes only if it is told
    /// to. Ends with the first leader or term that it hears of.
    /// </summary>
    public void LeaveElection(long forUs) => _elections.Leave(forUs);

    /// <summary>
    /// The connection to the leader's silo is lost: whoever asks for this replica's vote need not wait until the leader
    /// has been silent for an election time-out (rule 26).
    /// </summary>
    public void ForgetLeader(PeerId leader)
    {
        if (Service != ServiceState.Running || Raft.Leader != leader)
            return;
        _quiescence.Touch();
        Raft.ForgetLeader();
    }

    /// <summary>Nothing happens while the peer lags far behind: whoever wishes it asks again.</summary>
    public void TransferLeadership(PeerId to)
    {
        if (Service != ServiceState.Running)
            return;
        _quiescence.Touch();
        _transfer.Ask(to);
    }

    /// <summary>A caller's command. Completed once it is decided, refused at once unless this replica leads.</summary>
    public void Submit(CommandTicket ticket)
    {
        ArgumentNullException.ThrowIfNull(ticket);
        if (IsLeader && ticket.Command.AdvanceTime is not null && State.NextDueUs == long.MaxValue)
        {
            // Nobody's time is in it (rule 12).
            _commands.Complete(ticket, new CommandResult());
            return;
        }
        _quiescence.Touch();
        _proposer.Add(ticket);
    }

    public void Submit(KeepAliveTicket ticket)
    {
        ArgumentNullException.ThrowIfNull(ticket);
        _quiescence.Touch();
        _proposer.Add(ticket);
    }

    public void Submit(QueryTicket ticket)
    {
        ArgumentNullException.ThrowIfNull(ticket);
        _quiescence.Touch();
        _reads.Submit(ticket);
    }

    /// <summary>Taken in one turn, after a read round, so that all acknowledged before is in it.</summary>
    public void Submit(SaveTicket ticket)
    {
        ArgumentNullException.ThrowIfNull(ticket);
        _quiescence.Touch();
        _reads.Submit(ticket);
    }

    /// <inheritdoc cref="WatchAnswers.Submit"/>
    public void Submit(WatchTicket ticket)
    {
        ArgumentNullException.ThrowIfNull(ticket);
        _quiescence.Touch();
        _watches.Submit(ticket);
    }

    /// <summary>Nobody waits for this ticket any more; the command itself stands.</summary>
    public void Forget(CommandTicket ticket)
    {
        ArgumentNullException.ThrowIfNull(ticket);
        _commands.Forget(ticket);
    }

    /// <summary>Nobody waits for this ticket any more: it will not be answered.</summary>
    public void Forget(WatchTicket ticket)
    {
        ArgumentNullException.ThrowIfNull(ticket);
        _watches.Forget(ticket);
    }

    /// <summary>The outcome of the write in flight. Anything but committed leaves its fate open (rule 4).</summary>
    public void WriteEnded(long epoch, WriteOutcome outcome)
    {
        if (Service != ServiceState.Running || epoch != _replica.Stored.Epoch)
            return;
        if (outcome != WriteOutcome.Committed)
        {
            _service.Suspend($"A write ended as {outcome}.");
            return;
        }
        _epochs.WriteConfirmed();
        if (_replica.Writes.IsSwitching)
            _snapshots.KeepWhatFollowersNeed();
        if (_outgoing.WriteCommitted() is { } switched)
            _applier.Installed(switched);
        _outgoing.Release();
    }

    /// <summary>The own row's epoch as read by the last <see cref="ReplicaEffects.ReadEpoch"/>.</summary>
    /// <param name="asked">The activation that asked.</param>
    /// <param name="stored">Null: the row is missing.</param>
    public void EpochRead(long asked, long? stored)
    {
        long own = _replica.Stored.Epoch;
        if (Service is not (ServiceState.Running or ServiceState.Comparing) || asked != own)
            return;
        if (stored == own && _epochs.ExpectedEpoch == own)
            _epochs.ReadConfirmed();
        else if (stored > own)
            Halt(ServiceState.Stopped, $"Activation {stored} has taken over from {own}: another silo uses this database. Stop one of them.");
        else if (stored is null)
            Halt(ServiceState.Quarantined, "The peer's row is missing: it comes back only under a new peer id.");
        else
            WentBack($"The database went back in time: activation {stored} is stored, and activation {_epochs.ExpectedEpoch} was heard.");
    }

    /// <summary>The epoch could not be read; whoever waits for it asks again.</summary>
    public void EpochUnavailable(long asked)
    {
        if (asked == _replica.Stored.Epoch)
            _epochs.ReadFailed();
    }

    /// <summary>
    /// Reports whether a snapshot's chunks are durable. This overload serializes the snapshot again to get its size.
    /// </summary>
    public void SnapshotWritten(long epoch, long id, bool durable) =>
        SnapshotWritten(epoch, id, durable && Service == ServiceState.Running ? _replica.Activation.Snapshots.CountBytesBeingWritten() : null);

    /// <summary>What became of writing a snapshot's chunks.</summary>
    /// <param name="bytes">Of all of them; null: they are not known to be durable.</param>
    public void SnapshotWritten(long epoch, long id, long? bytes)
    {
        if (Service != ServiceState.Running || epoch != _replica.Stored.Epoch)
            return;
        SnapshotPlanner planner = _replica.Activation.Snapshots;
        if (bytes is not { } written)
            planner.Failed(id);
        else if (planner.Written(id, written) is { } prepared)
            _replica.Writes.Prepare(prepared);
    }

    /// <summary>Activated again (rule 4): HardState and log as stored, the applied state stays.</summary>
    public void Reactivated(LoadedPeer loaded)
    {
        ArgumentNullException.ThrowIfNull(loaded);
        if (Service != ServiceState.Suspended)
            return;
        if (_applier.StopsAt(loaded.Snapshot.Data))
            return;
        if (loaded.Snapshot.Pointer.Index > State.AppliedIndex)
            _applier.Replace(CoordinationState.ReadSnapshot(loaded.Snapshot.Data));
        _history.Sightings.StoreAgain(_replica.NowUs);
        Activate(loaded);
        _service.Run();
        _applier.MembershipChanged();
    }

    /// <summary>The file beside the silo has on disk what the last <see cref="ReplicaEffects.RecordWitness"/> held.</summary>
    public void WitnessRecorded(StorageMark mark)
    {
        _history.Recorded(mark);
        if (Service != ServiceState.Comparing || mark.Epoch != _replica.Stored.Epoch)
            return;
        _service.Run();
        if (_elections.IsPutOff)
            Campaign();
        foreach (Envelope envelope in _history.TakeHeld())
            Receive(envelope);
    }

    /// <summary>The storage is older than it once was: this replica takes no part any more (rule 4).</summary>
    public void WentBack(string why) => _service.WentBack(why);

    /// <summary>Ends this replica's service; open requests end with what is known of them.</summary>
    public void Halt(ServiceState state, string why) => _service.Halt(state, why);

    /// <summary>
    /// An exception ended the turn halfway: an invariant is broken, or stored bytes are no command. What was decided is
    /// answered, once; what the turn would have sent or written stays here.
    /// </summary>
    public ReplicaEffects Break(string why)
    {
        _service.Break(why);
        _quiescence.CallOthers();
        return _replica.Effects;
    }

    private void CompareStorage(StorageEvidence evidence)
    {
        _history.Begin(evidence);
        if (Service != ServiceState.Running)
            return;
        Halt(ServiceState.Comparing, "It has yet to compare its storage with what others have seen of it.");
        if (evidence.VerdictOn(_replica.Stored) is { } verdict)
            WentBack(verdict);
    }

    private void Activate(LoadedPeer loaded)
    {
        _replica.Activation = new Activation(
            _replica.Options, loaded, State, _applier.Terms, _history.Sightings, ++_activationCount, () => _snapshots.ToSend(_applier.MembershipIndex));
        _epochs.Reset();
        _peers.ForgetTimes();
    }

    // Who sleeps hears nobody, and wakes when it is asked.
    private bool IsServing => IsLeader && Raft.CommittedInCurrentTerm && (IsQuiesced || IsAnswered);

    // A database that stalls confirms no epoch: then neither a read nor a write would be answered.
    private bool IsAnswered => _replica.NowUs - Math.Max(_peers.QuorumHeardUs(), _quiescence.WokenUs) <= _replica.Options.ElectionTimeoutUs
        && _replica.NowUs - _epochs.ConfirmedUs <= 2 * _replica.Options.ElectionTimeoutUs;

    private void Tick()
    {
        long elapsed = _replica.NowUs - _tickedUs;
        if (elapsed < _replica.Options.TickUs)
            return;
        // After a pause one tick: the messages that waited have been heard, and an election would answer nothing.
        _tickedUs = elapsed > 2 * _replica.Options.TickUs ? _replica.NowUs : _tickedUs + _replica.Options.TickUs;
        _warnings.Tick(elapsed);
        // Before the tick: that may forget who has answered since the last check for a quorum.
        _transfer.WatchStorage(elapsed);
        _quiescence.Tick(IsIdle() && !_comparison.IsPending);
        _elections.Tick();
        _snapshots.ReportLost();
        _epochs.Tick();
    }

    private void Woken()
    {
        _tickedUs = _replica.NowUs;
        Raft.Wake();
        _epochs.Resume();
        if (!Raft.IsLeader)
            return;
        _time.Resume();
        _warnings.Reset();
    }

    /// <summary>Nothing to do, now or at any time by itself. A look at the own epoch doesn't count.</summary>
    private bool IsIdle() => Service == ServiceState.Running && State.NextDueUs == long.MaxValue
        && IsLogSettled() && NobodyWaits() && _history.IsIdle;

    private bool IsLogSettled() => Raft.CommitIndex == Raft.LastIndex && Raft.AppliedIndex == Raft.LastIndex
        && State.AppliedIndex == Raft.LastIndex && !Raft.HasReady
        && _replica.Writes.IsIdle && _replica.Writes.StoredCommitIndex == Raft.CommitIndex && _replica.Activation.Snapshots.IsIdle;

    private bool NobodyWaits() => _proposer.IsEmpty && _commands.IsEmpty && _reads.IsEmpty && _watches.OpenCount == 0;

    private void BeginStorageWork()
    {
        _snapshots.BeginStoring();
        if (_replica.Writes.TryBegin(_replica.NowUs) is { } write)
        {
            _epochs.WriteBegins();
            _stall.WriteBegins();
            _replica.Effects.Persist = write;
        }
        _epochs.BeginRead();
    }

    /// <summary>Takes all that Raft has to say until it has nothing more.</summary>
    private void DrainRaft()
    {
        // While it compares its storage it applies what is stored as committed; there is nothing else.
        while (Service is ServiceState.Running or ServiceState.Comparing && Raft.HasReady)
        {
            Ready ready = Raft.Ready();
            if (ready.SoftState is { } soft)
                RoleChanged(soft);
            foreach (ReadState read in ready.ReadStates)
                _reads.QuorumConfirmed(read);
            foreach (Message message in ready.Messages)
                Dispatch(message);
            _outgoing.EndReady();
        }
    }

    private void Dispatch(Message message)
    {
        if (message.To == PeerId.LocalApplyThread)
            _applier.Apply(message);
        else if (message.To != PeerId.LocalAppendThread)
            _outgoing.Send(message);
        else if (message.Snapshot is not { } snapshot || _applier.MayInstall(snapshot))
            _outgoing.Store(message);
    }

    private void RoleChanged(SoftState soft)
    {
        _replica.Effects.LeadershipChanged = true;
        _quiescence.BeginAnew();
        if (soft.State != RaftState.Leader)
        {
            _time.Stop();
            _reads.RefuseUnconfirmed();
        }
        else if (!_time.IsRunning)
        {
            BecomeLeader();
        }
    }

    private void BecomeLeader()
    {
        _peers.Elected();
        _time.Start();
        _reads.BeginAnew();
        _proposer.BeginAnew();
        _comparison.BeginAnew();
        _snapshots.ForgetSent();
        _warnings.Reset();
        _commands.FailWhatLogLacks();
    }
}
