namespace Coordinator.Raft;

/// <summary>
/// The result of a ReadIndex request. After all entries up to <see cref="Index"/> are applied locally, a read is
/// linearizable for the request that carried <see cref="Context"/>.
/// </summary>
public readonly record struct ReadState(long Index, ReadOnlyMemory<byte> Context);
