using Coordinator.Raft;

namespace Coordinator.Replica;

/// <summary>
/// Quiescence (rule 24). A leader of which nothing was asked for a while asks with its heartbeats whether the group may rest;
/// a follower that agrees says so and needs no ticks from then on; with all of them asleep the leader sleeps too. Invariants:
/// whoever sleeps has nothing pending, neither in the state nor in storage; a leader sleeps only after all have said that they
/// do; whatever comes but this talk wakes, and no time asleep counts as silence.
/// </summary>
/// <param name="woken">Whatever counts time has to leave out that asleep. Called before anyone is told.</param>
internal sealed class Quiescence(ReplicaContext replica, HeardPeers peers, Envelopes envelopes, Action woken)
{
    private readonly QuiescenceAgreement _agreement = new();

    /// <summary>To whom it has to be said that this one is awake. Facts from before the turn, so a turn that breaks sends them
    /// too: nobody else would wake those who sleep.</summary>
    private readonly List<Envelope> _calls = [];

    /// <summary>Since when nothing was asked of this replica.</summary>
    private long _busyUs;
    private long _calledUs;

    /// <summary>Until the next input it needs no tick, and asks nothing of its storage.</summary>
    public bool IsQuiesced { get; private set; }

    /// <summary>0: it has never slept.</summary>
    public long WokenUs { get; private set; }

    /// <summary>Of a leader: its heartbeats ask whether the group may rest.</summary>
    public bool IsAsking => _agreement.IsAsking;

    /// <summary>Something is asked of this replica, or has happened to its group.</summary>
    public void Touch()
    {
        Wake();
        StayAwake();
        _agreement.Interrupt();
    }

    /// <summary>Whoever was just served may ask for more.</summary>
    public void StayAwake() => _busyUs = replica.NowUs;

    /// <summary>Any message wakes but those by which the group goes to rest.</summary>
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

    /// <summary>A message of the own term.</summary>
    public void Hear(Envelope envelope) => _agreement.Hear(envelope, replica.Raft.IsLeader);

    /// <summary>Once a tick, before Raft's own, which makes the heartbeats.</summary>
    /// <param name="isIdle">This replica has nothing to do, now or at any time by itself.</param>
    public void Tick(bool isIdle)
    {
        _agreement.Ask(
            replica.Options.QuiesceElections > 0 && replica.Raft.IsLeaderAtRest && isIdle
            && replica.NowUs - _busyUs >= replica.Options.QuiesceElections * replica.Options.ElectionTimeoutUs);
        CallSilentLeader();
    }

    /// <summary>The last of a turn but <see cref="CallOthers"/>: this replica goes to sleep, or stays so.</summary>
    /// <param name="isAtRest">It has nothing to do, and its storage nothing to say.</param>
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

    /// <summary>The role, the leader, or all of Raft is another.</summary>
    public void BeginAnew()
    {
        Touch();
        _agreement.Forget();
    }

    /// <summary>It ends its service: those who sleep would never notice.</summary>
    public void EndService()
    {
        _calls.Clear();
        if (replica.Raft.IsLeader && (IsQuiesced || _agreement.HasBegun))
            CallFollowers();
        IsQuiesced = false;
        _agreement.Ask(false);
        _agreement.Forget();
    }

    /// <summary>It has just woken: who answers, and who doesn't, isn't known yet.</summary>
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
        // A sleeping leader would be silent, and be taken for dead.
        else if (!byLeader && !replica.Raft.Leader.IsNone)
            CallLeader();
    }

    /// <summary>
    /// A leader whose late message woke this one may have gone to sleep on its word. A voter would come to ask for votes; a
    /// learner says that it is awake.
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
    /// Known for an election time-out: by then the shell has seen in a status who leads, and will tell of that one's death.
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
