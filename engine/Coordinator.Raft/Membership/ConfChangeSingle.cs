namespace Coordinator.Raft;

/// <summary>
/// A change to one peer's membership. A change for <see cref="PeerId.None"/> is skipped when it is applied.
/// </summary>
public readonly record struct ConfChangeSingle(ConfChangeType Type, PeerId Peer)
{
    public override string ToString() => $"{Type}({Peer})";
}
