namespace Coordinator.Raft;

/// <summary>
/// The state after applying everything up to <see cref="Index"/>. <see cref="Data"/> is the application's and immutable.
/// </summary>
public sealed record Snapshot(long Index, Term Term, ConfState ConfState, ReadOnlyMemory<byte> Data)
{
    private readonly ReadOnlyMemory<byte> _data = Data;

    /// <summary>If the snapshot was made by <see cref="WrittenLater"/>, the first to ask writes them, which takes seconds if they are large.</summary>
    public ReadOnlyMemory<byte> Data
    {
        get => Later?.Value ?? _data;
        init => (_data, Later) = (value, null);
    }

    private Lazy<ReadOnlyMemory<byte>>? Later { get; init; }

    /// <param name="write">Called once, by the first who asks for the data, on whatever thread.</param>
    public static Snapshot WrittenLater(long index, Term term, ConfState confState, Func<ReadOnlyMemory<byte>> write) =>
        new(index, term, confState, default) { Later = new Lazy<ReadOnlyMemory<byte>>(write) };
}
