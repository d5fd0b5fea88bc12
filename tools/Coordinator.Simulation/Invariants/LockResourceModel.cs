using Coordinator.Contracts;

namespace Coordinator.Simulation.Invariants;

/// <summary>
/// The model of one resource, derived from the results in the log. It contains the current holders and waiters, and the
/// holders at each past log index.
/// </summary>
internal sealed class LockResourceModel(HoldingKind kind, string name)
{
    private readonly List<(long Index, long[] Tokens)> _history = [];

    public HoldingKind Kind { get; } = kind;

    public string Name { get; } = name;

    /// <summary>The holders in grant order.</summary>
    public List<AcquireRequestModel> Holders { get; } = [];

    /// <summary>The waiters in queue order.</summary>
    public List<AcquireRequestModel> Waiting { get; } = [];

    /// <summary>The token of the most recent grant, or 0 if there was none.</summary>
    public long LastToken { get; set; }

    /// <summary>The log time until which a lock delay or a minimum hold time blocks the resource.</summary>
    public long BlockedUntilUs { get; set; }

    /// <summary>Puts the candidate of a handover first, and the other candidates in log order.</summary>
    public void MoveToFront(long sessionId) =>
        Waiting.Sort((x, y) => (x.SessionId != sessionId, x.WaitIndex).CompareTo((y.SessionId != sessionId, y.WaitIndex)));

    public override string ToString() => $"{Kind} {Name}";

    public void NoteHolders(long index) => _history.Add((index, [.. Holders.Select(held => held.Token).Order()]));

    /// <summary>Returns the fencing tokens of the resource's holders after the log entry at the given index.</summary>
    public long[] TokensAt(long index)
    {
        for (int i = _history.Count - 1; i >= 0; i--)
        {
            if (_history[i].Index <= index)
                return _history[i].Tokens;
        }
        return [];
    }
}
