namespace Coordinator.Raft;

/// <summary>
/// The state that a peer must persist before it responds: currentTerm and votedFor (Raft figure 2), and the commit
/// index.
/// </summary>
public readonly record struct HardState(Term Term, PeerId Vote, long Commit)
{
    public bool IsEmpty => this == default;
}
