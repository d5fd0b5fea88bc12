using Coordinator.Raft;

namespace Coordinator.Replica;

/// <summary>Lets an idle group stop ticking (rule 24).</summary>
/// <remarks>
/// A leader that has had no requests for a while proposes to quiesce in its heartbeats. A follower that agrees reports
/// this and needs no more ticks. The leader quiesces only after all followers have. A quiesced replica has nothing
/// pending in its state or its storage. Any input other than this exchange wakes it, and quiesced time never counts
/// toward a peer being unresponsive.
/// </remarks>
/// <param name="woken">
/// Called on waking, before other peers are notified, so that timers can exclude the quiesced time.
/// </param>
internal sealed class Quiescence(ReplicaContext replica, HeardPeers peers, Envelopes envelopes, Action woken)
{
    private readonly QuiescenceAgreement _agreement = new();

    /// <summary>
    /// The pending wake-up messages. They depend only on facts from before the turn, so even a failed turn sends them.
    /// Nothing else would wake the quiesced peers.
    /// </summary>
    private readonly List<Envelope> _calls = [];

    /// <summary>The time of this replica's last activity.</summary>
    private long _busyUs;
    private long _calledUs;

    /// <summary>Whether the replica needs no ticks and makes no storage requests until its next input.</summary>
    public bool IsQuiesced { get; private set; }

    /// <summary>The time at which the replica last woke, or 0 if it has never quiesced.</summary>
    public long WokenUs { get; private set; }

    /// <summary>On a leader, whether its heartbeats propose to quiesce.</summary>
    public bool IsAsking => _agreement.IsAsking;

    /// <summary>Records a request to this replica or an event in its group, and wakes the replica.</summary>
    public void Touch()
    {
        Wake();
        StayAwake();
        _agreement.Interrupt();
    }

    /// <summary>Restarts the idle period, because a client that was just served may send more requests.</summary>
    public void StayAwake() => _busyUs = replica.NowUs;

    /// <summary>Wakes the replica for any message that is not part of the agreement to quiesce.</summary>
    public void WakeFor(Envelope envelope)
    {
        Message message = envelope.Message;
        bool isTalk = message.Type is MessageType.Heartbeat or MessageType.HeartbeatResp && message.Context.IsEmpty
            && message.Term == replica.Raft.Term;
        if (!isTalk)
            Touch();
        else if (!envelope.AtRest || (message.Type == MessageType.Heartbeat && !IsAsKnown(message)))
            Wake(byLeader: message.Type == MessageType.Heartbeat);
    }

    /// <summary>Processes a message of the current term.</summary>
    public void Hear(Envelope envelope) => _agreement.Hear(envelope, replica.Raft.IsLeader);

    /// <summary>Called once per tick, before Raft's tick creates the heartbeats.</summary>
    /// <param name="isIdle">Whether this replica has no current or scheduled work.</param>
    public void Tick(bool isIdle)
    {
        _agreement.Ask(
            replica.Options.QuiesceElections > 0 && replica.Raft.IsLeaderAtRest && isIdle
            && replica.NowUs - _busyUs >= replica.Options.QuiesceElections * replica.Options.ElectionTimeoutUs);
        CallSilentLeader();
    }

    /// <summary>
    /// Decides whether the replica quiesces or stays quiesced. This is the last step of a turn before
    /// <see cref="CallOthers"/>.
    /// </summary>
    /// <param name="isAtRest">Whether the replica has no work and no pending storage operations.</param>
    public void EndTurn(bool isAtRest)
    {
        if (IsQuiesced && !isAtRest)
            Wake();
        else if (!IsQuiesced)
            IsQuiesced = isAtRest && (_agreement.IsAsking ? replica.Raft.IsLeaderAtRest && AllRest() : Agrees());
        if (IsQuiesced && _agreement.Asked is not null)
            TellRest();
        _agreement.TurnEnds();
    }

    public void CallOthers()
    {
        replica.Effects.Send.AddRange(_calls);
        _calls.Clear();
    }

    /// <summary>Resets the agreement after the role or the leader changed, or Raft was recreated.</summary>
    public void BeginAnew()
    {
        Touch();
        _agreement.Forget();
    }

    /// <summary>
    /// Wakes the followers when this replica goes out of service, because quiesced peers would not notice.
    /// </summary>
    public void EndService()
    {
        _calls.Clear();
        if (replica.Raft.IsLeader && (IsQuiesced || _agreement.HasBegun))
            CallFollowers();
        IsQuiesced = false;
        _agreement.Ask(false);
        _agreement.Forget();
    }

    /// <summary>Returns whether the replica has just woken and does not yet know which voters are responsive.</summary>
    public bool IsWaitingToHearOthers()
    {
        if (WokenUs == 0 || replica.NowUs - WokenUs >= replica.Options.ElectionTimeoutUs)
            return false;
        foreach (PeerId peer in replica.Raft.Configuration.Voters.Ids())
        {
            if (peer != replica.Key.Peer && (peers.HeardUs(peer) ?? 0) < WokenUs)
                return true;
        }
        return false;
    }

    public void Wake(bool byLeader = false)
    {
        if (!IsQuiesced)
            return;
        IsQuiesced = false;
        WokenUs = _busyUs = replica.NowUs;
        woken();
        if (replica.Raft.IsLeader)
            CallFollowers();
        // Wake the leader, because this follower would mistake a quiesced leader for a dead one.
        else if (!byLeader && !replica.Raft.Leader.IsNone)
            CallLeader();
    }

    /// <summary>
    /// Makes a learner wake an unresponsive leader. A late message from the leader may have woken this peer after the
    /// leader quiesced. A voter would then start an election, but a learner must report that it is awake.
    /// </summary>
    private void CallSilentLeader()
    {
        RawNode raft = replica.Raft;
        if (replica.Options.QuiesceElections == 0 || raft.Leader.IsNone || raft.IsLeader
            || replica.NowUs - Math.Max(peers.HeardUs(raft.Leader) ?? 0, _calledUs) < replica.Options.ElectionTimeoutUs
            || !raft.Configuration.Learners.Contains(replica.Key.Peer))
        {
            return;
        }

        _calledUs = replica.NowUs;
        CallLeader();
    }

    private void CallLeader() => _calls.Add(envelopes.Of(MessageType.HeartbeatResp, replica.Raft.Leader));

    private void CallFollowers()
    {
        foreach (PeerId peer in replica.Raft.Configuration.Voters.Ids().Concat(replica.Raft.Configuration.Learners))
        {
            if (peer != replica.Key.Peer)
                _calls.Add(envelopes.Of(MessageType.Heartbeat, peer));
        }
    }

    private bool IsAsKnown(Message heartbeat) => heartbeat.From == replica.Raft.Leader
        && heartbeat.Term == replica.Raft.Term && heartbeat.Commit == replica.Raft.CommitIndex;

    private bool AllRest() => 1 + _agreement.Count(replica.Raft.Configuration.Contains) == replica.State.Membership.Peers.Count;

    /// <summary>
    /// Returns whether this follower agrees to quiesce. It must have been idle for an election timeout. By then, the
    /// host has seen the leader in a status and will report that leader's failure.
    /// </summary>
    private bool Agrees() => replica.Options.QuiesceElections > 0 && !replica.Raft.IsLeader
        && _agreement.Asked is { } asked && IsAsKnown(asked)
        && replica.NowUs - _busyUs >= replica.Options.ElectionTimeoutUs;

    private void TellRest()
    {
        List<Envelope> send = replica.Effects.Send;
        for (int i = 0; i < send.Count; i++)
        {
            if (send[i].Message.Type == MessageType.HeartbeatResp && send[i].Message.Context.IsEmpty)
                send[i] = send[i] with { AtRest = true };
        }
    }
}
