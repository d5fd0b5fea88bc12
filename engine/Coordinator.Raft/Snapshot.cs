namespace Coordinator.Raft;

/// <summary>
/// The state after all entries up to <see cref="Index"/> were applied. <see cref="Data"/> is defined by the application
/// and is immutable.
/// </summary>
public sealed record Snapshot(long Index, Term Term, ConfState ConfState, ReadOnlyMemory<byte> Data)
{
    private readonly ReadOnlyMemory<byte> _data = Data;

    /// <summary>
    /// The serialized state. For a snapshot from <see cref="WrittenLater"/>, the first access serializes the state,
    /// which can take seconds if it is large.
    /// </summary>
    public ReadOnlyMemory<byte> Data
    {
        get => Later?.Value ?? _data;
        init => (_data, Later) = (value, null);
    }

    private Lazy<ReadOnlyMemory<byte>>? Later { get; init; }

    /// <summary>Creates a snapshot whose data is serialized on demand.</summary>
    /// <param name="write">Serializes the state. It is called once, on the thread that first accesses the data.</param>
    public static Snapshot WrittenLater(long index, Term term, ConfState confState, Func<ReadOnlyMemory<byte>> write) =>
        new(index, term, confState, default) { Later = new Lazy<ReadOnlyMemory<byte>>(write) };
}
