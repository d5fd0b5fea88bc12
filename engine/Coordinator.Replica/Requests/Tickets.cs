using System.ComponentModel;
using Coordinator.Contracts;

namespace Coordinator.Replica;

/// <summary>
/// A pending command. The host derives from this class to attach its completion source. The ticket is completed exactly
/// once, through <see cref="ReplicaEffects.Completed"/>.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public class CommandTicket(Command command, ReadOnlyMemory<byte> payload)
{
    public Command Command { get; private set; } = command;

    /// <summary>The serialized command, which becomes the data of the log entry.</summary>
    public ReadOnlyMemory<byte> Payload { get; private set; } = payload;

    /// <summary>The index at which the leader appended the command, or 0 if it has not been appended.</summary>
    internal long EntryIndex { get; set; }

    internal Raft.Term EntryTerm { get; set; }

    /// <summary>
    /// The index of the acquire that this ticket waits for, or 0 until the acquire has been applied and queued.
    /// </summary>
    internal long WaitIndex { get; set; }

    internal long DeadlineUs { get; set; }

    /// <summary>
    /// Whether the ticket stays pending without a timeout until its outcome is decided. This is for commands that
    /// cannot be retried and whose outcome must be known to undo them. Set it before submitting the ticket, or during a
    /// turn of its replica.
    /// </summary>
    public bool AwaitsDecision { get; set; }

    internal bool IsCompleted { get; set; }

    /// <summary>The wall-clock time in the entry, or <see langword="null"/> to use the command's own value.</summary>
    internal long? UnixMs { get; set; }

    /// <summary>Replaces the command and its payload with versions that include the leader's additions.</summary>
    internal void Propose(Command command, ReadOnlyMemory<byte> payload) => (Command, Payload) = (command, payload);
}

/// <summary>A request that may have to wait for a read round.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public abstract class ReadTicket
{
    private protected ReadTicket()
    {
    }

    internal long DeadlineUs { get; set; }
}

/// <summary>A pending read. It is completed exactly once.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public class QueryTicket(Query query) : ReadTicket
{
    public Query Query { get; } = query;
}

/// <summary>A session's keep-alive that waits for the next batched entry. It is completed exactly once.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public class KeepAliveTicket(long sessionId, Identity? identity = null)
{
    public KeepAliveTicket(long sessionId) : this(sessionId, identity: null)
    {
    }

    public long SessionId { get; } = sessionId;

    /// <summary>
    /// The caller's identity, or <see langword="null"/> if the request came from an earlier version without
    /// authentication.
    /// </summary>
    public Identity? Identity { get; } = identity;
}
