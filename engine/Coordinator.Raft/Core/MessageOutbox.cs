namespace Coordinator.Raft.Core;

/// <summary>Holds outgoing Raft messages until the caller takes them.</summary>
/// <remarks>
/// A vote or an acknowledgment is held back until the state that it depends on is durable. Otherwise, the peer could
/// restart and forget a vote or entries that it has already confirmed (thesis §3.8). Rejections are also held back,
/// because they can depend on a vote or on entries that are not yet durable.
/// </remarks>
internal sealed class MessageOutbox(PeerId self)
{
    private List<Message> _now = [];
    private List<Message> _afterAppend = [];

    public bool IsEmpty => _now.Count == 0 && _afterAppend.Count == 0;

    public void Send(Message message)
    {
        bool needsTerm = message.Type is not (MessageType.Prop or MessageType.ReadIndex);
        Invariant.Require(
            needsTerm == (message.Term != Term.Zero), $"{message.Type} to {message.To} has the invalid term {message.Term}");
        Invariant.Require(!message.From.IsNone, $"{message.Type} to {message.To} has no sender");
        if (message.Type is MessageType.AppResp or MessageType.VoteResp or MessageType.PreVoteResp)
        {
            _afterAppend.Add(message);
            return;
        }

        Invariant.Require(message.To != self && !message.To.IsNone, $"{message.Type} has the invalid recipient {message.To}");
        _now.Add(message);
    }

    /// <summary>Removes and returns the messages that can be sent immediately. The caller owns the list.</summary>
    public List<Message> TakeNow()
    {
        List<Message> taken = _now;
        _now = [];
        return taken;
    }

    /// <summary>
    /// Removes and returns the messages that can be sent after all pending writes are durable. The caller owns the
    /// list.
    /// </summary>
    public List<Message> TakeAfterAppend()
    {
        List<Message> taken = _afterAppend;
        _afterAppend = [];
        return taken;
    }
}
