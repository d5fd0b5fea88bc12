using Coordinator.Raft;

namespace Coordinator.Replica;

/// <summary>
/// Tracks which peers have agreed to quiesce (rule 24). The leader proposes it in heartbeats, and each follower agrees
/// in its responses. Any request to the group invalidates earlier agreements.
/// </summary>
internal sealed class QuiescenceAgreement
{
    /// <summary>On a leader, the followers whose last response reported that they are quiesced.</summary>
    private readonly HashSet<PeerId> _resting = [];

    /// <summary>On a leader, whether its heartbeats propose to quiesce.</summary>
    public bool IsAsking { get; private set; }

    /// <summary>
    /// The leader's heartbeat if it was the last message of this turn and proposed to quiesce, and otherwise
    /// <see langword="null"/>.
    /// </summary>
    public Message? Asked { get; private set; }

    /// <summary>On a leader, whether some followers may be quiesced.</summary>
    public bool HasBegun => IsAsking || _resting.Count > 0;

    public void Ask(bool isAsking)
    {
        if (isAsking && !IsAsking)
            _resting.Clear();
        IsAsking = isAsking;
    }

    /// <summary>Processes a message of the current term.</summary>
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

    /// <summary>Cancels the proposal after a request to this replica or an event in its group.</summary>
    public void Interrupt()
    {
        IsAsking = false;
        Asked = null;
    }

    public void TurnEnds() => Asked = null;

    /// <summary>Discards the followers' agreements.</summary>
    public void Forget() => _resting.Clear();
}
