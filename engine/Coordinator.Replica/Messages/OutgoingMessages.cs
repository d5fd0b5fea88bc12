using Coordinator.Raft;

namespace Coordinator.Replica;

/// <summary>Sends Raft's messages to other peers.</summary>
/// <remarks>
/// A message that makes a promise is sent only after all preceding writes have committed (rule 5). A message that
/// confirms a leader is sent only after the epoch is confirmed (rule 6). All other messages are sent immediately.
/// </remarks>
internal sealed class OutgoingMessages(
    ReplicaContext replica, Envelopes envelopes, EpochChecks epochs, StorageStall stall, Quiescence quiescence, ReplicaSnapshots snapshots)
{
    private readonly List<Message> _voteRequests = [];
    private readonly List<DeferredMessage> _released = [];

    /// <summary>Queues a write from Raft and the responses that wait for it.</summary>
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
            // Report liveness to the leader immediately. The read confirmation waits for the epoch check (rule 6).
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
            // A quorum has confirmed this leader for a follower's read. The leader's own confirmation waits for its
            // epoch check (rule 6).
            epochs.HoldBack(envelopes.Of(message));
        }
        else
        {
            if (message.Type == MessageType.Snap)
                snapshots.Sent(message);
            send.Add(envelopes.Of(message));
        }
    }

    /// <summary>
    /// Queues vote requests behind all writes of a Ready, because those writes contain the term and vote that the
    /// requests depend on (rule 5).
    /// </summary>
    public void EndReady()
    {
        foreach (Message request in _voteRequests)
            replica.Writes.Add(new DeferredMessage(envelopes.Of(request), null));
        _voteRequests.Clear();
        ReleaseWritten();
    }

    /// <summary>Records that the in-flight write has committed.</summary>
    /// <returns>
    /// The snapshot that the write installed, if any. The caller must load it before calling <see cref="Release"/>.
    /// </returns>
    public PreparedSnapshot? WriteCommitted() => replica.Writes.Committed(_released);

    /// <summary>Sends the messages that waited for the write.</summary>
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
        // Copy the list first, because processing a message can release more.
        DeferredMessage[] deferred = [.. _released];
        _released.Clear();
        foreach (DeferredMessage message in deferred)
        {
            // The envelope was created before the write. Update it so that the recipient learns which write contains
            // the promise.
            if (message.Remote is { } envelope)
                replica.Effects.Send.Add(envelope with { PromisedWriteSeq = replica.Writes.PromisedWriteSeq });
            else
                replica.Raft.Step(message.Local!);
        }
    }
}
