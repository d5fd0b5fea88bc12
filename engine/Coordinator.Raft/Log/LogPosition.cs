namespace Coordinator.Raft.Log;

/// <summary>
/// Uniquely identifies an entry. Two logs with the same term at the same index have identical entries up to that index
/// (Log Matching, Raft §5.3).
/// </summary>
internal readonly record struct LogPosition(long Index, Term Term)
{
    /// <summary>
    /// Returns whether a log that ends at this position is at least as up to date as a log that ends at
    /// <paramref name="other"/> (Raft §5.4.1).
    /// </summary>
    public bool IsUpToDateWith(LogPosition other) =>
        Term > other.Term || (Term == other.Term && Index >= other.Index);

    public override string ToString() => $"{Term}/{Index}";
}
