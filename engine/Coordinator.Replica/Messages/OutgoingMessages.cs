using Coordinator.Raft;

namespace Coordinator.Replica;

/// <summary>
/// What Raft has to say to other peers. Invariant: a message that promises something leaves when all that was to be stored before it has
/// committed (rule 5), and one that confirms a leader when the epoch is confirmed (rule 6). All others leave at once.
/// </summary>
internal sealed class OutgoingMessages(
    ReplicaContext replica, Envelopes envelopes, EpochChecks epochs, StorageStall stall, Quiescence quiescence, ReplicaSnapshots snapshots)
{
    private readonly List<Message> _voteRequests = [];
    private readonly List<DeferredMessage> _released = [];

    /// <summary>What Raft wants stored, and the answers that wait for it.</summary>
    public void Store(Message append)
    {
        replica.Writes.Add(append, replica.NowUs);
        foreach (Message response in append.Responses)
        {
            bool isOwn = response.To == replica.Key.Peer || response.To.IsLocalThread;
            replica.Writes.Add(isOwn ? new DeferredMessage(null, response) : new DeferredMessage(envelopes.Of(response), null));
        }
    }

    public void Send(Message message)
    {
        List<Envelope> send = replica.Effects.Send;
        if (message.Type is MessageType.Vote or MessageType.PreVote)
        {
            _voteRequests.Add(message);
        }
        else if (message.Type == MessageType.HeartbeatResp && !message.Context.IsEmpty)
        {
            // The leader learns at once that this peer lives; that it may read waits for the epoch (rule 6).
            send.Add(envelopes.Of(message with { Context = default }) with { IsProvisional = true });
            epochs.HoldBack(envelopes.Of(message));
        }
        else if (message.Type == MessageType.Heartbeat && replica.IsLeader && stall.IsHopeless())
        {
            return;
        }
        else if (message.Type == MessageType.Heartbeat && message.Context.IsEmpty && quiescence.IsAsking)
        {
            send.Add(envelopes.Of(message) with { AtRest = true });
        }
        else if (message.Type == MessageType.ReadIndexResp)
        {
            // A quorum has confirmed this leader for a follower's read; its own part waits for its own epoch (rule 6).
            epochs.HoldBack(envelopes.Of(message));
        }
        else
        {
            if (message.Type == MessageType.Snap)
                snapshots.Sent(message);
            send.Add(envelopes.Of(message));
        }
    }

    /// <summary>After all that one Ready has to store: the term and the vote that a request names are in it (rule 5).</summary>
    public void EndReady()
    {
        foreach (Message request in _voteRequests)
            replica.Writes.Add(new DeferredMessage(envelopes.Of(request), null));
        _voteRequests.Clear();
        ReleaseWritten();
    }

    /// <summary>The write in flight has committed.</summary>
    /// <returns>The snapshot that it switched to, if any: to be taken over before <see cref="Release"/>.</returns>
    public PreparedSnapshot? WriteCommitted() => replica.Writes.Committed(_released);

    /// <summary>Sends what has waited for the write.</summary>
    public void Release()
    {
        Deliver();
        ReleaseWritten();
    }

    private void ReleaseWritten()
    {
        if (replica.Writes.TryTakeDeferred(_released))
            Deliver();
    }

    private void Deliver()
    {
        // A step may release more, so this list is taken first.
        DeferredMessage[] deferred = [.. _released];
        _released.Clear();
        foreach (DeferredMessage message in deferred)
        {
            // Made before the write that it waited for; whoever hears the promise is to know which write holds it.
            if (message.Remote is { } envelope)
                replica.Effects.Send.Add(envelope with { PromisedWriteSeq = replica.Writes.PromisedWriteSeq });
            else
                replica.Raft.Step(message.Local!);
        }
    }
}
