namespace Coordinator.Replica.Storage;

/// <summary>
/// The outcome of a <see cref="PeerWrite"/>. After any outcome except <see cref="Committed"/>, the peer must reactivate
/// before it uses its storage again (safety rule 4).
/// </summary>
internal enum WriteOutcome
{
    /// <summary>The database server confirmed that the write is durable.</summary>
    Committed,

    /// <summary>The row exists and was not locked, but its epoch, write_seq or vote did not match.</summary>
    Fenced,

    /// <summary>Another transaction had locked the row, and nothing was written.</summary>
    Busy,

    /// <summary>
    /// The connection failed or the server sent a warning. The write may have been committed or may still be committed.
    /// </summary>
    Unknown,

    /// <summary>The database server rejected the statement, and nothing was written.</summary>
    Failed,

    /// <summary>The peer has no row.</summary>
    Missing,
}
