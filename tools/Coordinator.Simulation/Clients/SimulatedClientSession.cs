using Coordinator.Simulation.Engine;

namespace Coordinator.Simulation.Clients;

/// <summary>
/// A client's view of its session. When the client's own clock passes <see cref="DeadlineUs"/>, the client treats all
/// of the session's grants as lost, regardless of any messages that it receives (safety rule 13).
/// </summary>
internal sealed class SimulatedClientSession(long id, long ttlUs)
{
    private const long MarginUs = 20_000;

    private readonly SortedSet<long> _openRequests = [];
    private long _lastRequestId;

    public long Id { get; } = id;

    public long TtlUs { get; } = ttlUs;

    /// <summary>The session's deadline on the client's clock.</summary>
    public long DeadlineUs { get; private set; } = long.MinValue;

    public bool IsOver { get; set; }

    /// <summary>Whether the client has requested to end the session.</summary>
    public bool IsClosing { get; set; }

    public List<HeldLock> Held { get; } = [];

    public long AnsweredBelow => _openRequests.Count > 0 ? _openRequests.Min : _lastRequestId + 1;

    public int OpenRequests => _openRequests.Count;

    /// <summary>
    /// The maximum number of request results that the group might currently be storing for this session. The count
    /// includes the oldest open request and all later requests, even completed ones.
    /// </summary>
    public long Window => _lastRequestId + 1 - AnsweredBelow;

    public long NextRequestId()
    {
        _openRequests.Add(++_lastRequestId);
        return _lastRequestId;
    }

    public void Close(long requestId) => _openRequests.Remove(requestId);

    public void Responded(long sentLocalUs) =>
        DeadlineUs = Math.Max(DeadlineUs, sentLocalUs + TtlUs - (TtlUs / 100) - MarginUs);

    public bool IsAlive(NodeClock clock) => !IsOver && clock.NowUs < DeadlineUs;
}

/// <summary>A lock that a client believes it holds.</summary>
internal sealed record HeldLock(string Name, long Token);
