namespace Coordinator.Raft;

/// <summary>
/// The result of a ReadIndex request, which <see cref="Context"/> identifies. The requested read is linearizable once
/// all entries up to <see cref="Index"/> have been applied locally.
/// </summary>
public readonly record struct ReadState(long Index, ReadOnlyMemory<byte> Context);
