namespace Coordinator.Raft;

/// <summary>The volatile state of a peer, which consists of its role and the known leader.</summary>
public readonly record struct SoftState(PeerId Leader, RaftState State);
