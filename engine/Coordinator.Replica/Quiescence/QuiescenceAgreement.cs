using Coordinator.Raft;

namespace Coordinator.Replica;

/// <summary>
/// Who of the group has agreed to rest (rule 24): a leader asks with its heartbeats, each follower says so with its answers.
/// Invariant: nobody's earlier word counts once something was asked of the group.
/// </summary>
internal sealed class QuiescenceAgreement
{
    /// <summary>Of a leader: those that rest, by their last answer.</summary>
    private readonly HashSet<PeerId> _resting = [];

    /// <summary>Of a leader: its heartbeats ask whether the group may rest.</summary>
    public bool IsAsking { get; private set; }

    /// <summary>The leader's heartbeat that was the last thing to be heard in this turn; null: it asked for no rest.</summary>
    public Message? Asked { get; private set; }

    /// <summary>Of a leader: some followers may be asleep.</summary>
    public bool HasBegun => IsAsking || _resting.Count > 0;

    public void Ask(bool isAsking)
    {
        if (isAsking && !IsAsking)
            _resting.Clear();
        IsAsking = isAsking;
    }

    /// <summary>A message of the own term.</summary>
    public void Hear(Envelope envelope, bool isLeader)
    {
        if (envelope.Message.Type == MessageType.HeartbeatResp)
        {
            if (envelope.AtRest)
                _resting.Add(envelope.From);
            else
                _resting.Remove(envelope.From);
        }
        else if (!isLeader)
        {
            Asked = envelope.AtRest ? envelope.Message : null;
        }
    }

    public int Count(Func<PeerId, bool> isMember) => _resting.Count(isMember);

    /// <summary>Something is asked of this replica, or has happened to its group.</summary>
    public void Interrupt()
    {
        IsAsking = false;
        Asked = null;
    }

    public void TurnEnds() => Asked = null;

    /// <summary>What the others have said is over.</summary>
    public void Forget() => _resting.Clear();
}
