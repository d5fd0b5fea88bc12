namespace Coordinator.Raft;

/// <summary>The payload and timestamp of a normal entry to append.</summary>
public readonly record struct Proposal(ReadOnlyMemory<byte> Data, long Stamp);
