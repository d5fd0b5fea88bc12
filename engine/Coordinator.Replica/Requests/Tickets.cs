using Coordinator.Contracts;

namespace Coordinator.Replica;

/// <summary>
/// A command that somebody waits for. The shell derives from it to carry its future; the replica keeps the rest.
/// Completed exactly once, through <see cref="ReplicaEffects.Completed"/>.
/// </summary>
public class CommandTicket(Command command, ReadOnlyMemory<byte> payload)
{
    public Command Command { get; private set; } = command;

    /// <summary>The serialized command: what the log entry carries.</summary>
    public ReadOnlyMemory<byte> Payload { get; private set; } = payload;

    /// <summary>Log position at which a leader appended it; 0 before.</summary>
    internal long EntryIndex { get; set; }

    internal Raft.Term EntryTerm { get; set; }

    /// <summary>Index of the acquire that waits in the log, once it has been applied as queued; 0 before.</summary>
    internal long WaitIndex { get; set; }

    internal long DeadlineUs { get; set; }

    /// <summary>
    /// Nobody could ask for it again, and what became of it has to be known to undo it: however long it takes, it is not answered
    /// before it is decided. Set before it is submitted, or in a turn of the replica that has it.
    /// </summary>
    public bool AwaitsDecision { get; set; }

    internal bool IsCompleted { get; set; }

    /// <summary>The time of day that the entry tells; null: as the command has it.</summary>
    internal long? UnixMs { get; set; }

    /// <summary>With what the leader has added.</summary>
    internal void Propose(Command command, ReadOnlyMemory<byte> payload) => (Command, Payload) = (command, payload);
}

/// <summary>What may have to wait for a read round.</summary>
public abstract class ReadTicket
{
    private protected ReadTicket()
    {
    }

    internal long DeadlineUs { get; set; }
}

/// <summary>A read that somebody waits for. Completed exactly once.</summary>
public class QueryTicket(Query query) : ReadTicket
{
    public Query Query { get; } = query;
}

/// <summary>A keep-alive of one session that waits for the next gathered entry. Completed exactly once.</summary>
public class KeepAliveTicket(long sessionId, Identity? identity = null)
{
    public KeepAliveTicket(long sessionId) : this(sessionId, identity: null)
    {
    }

    public long SessionId { get; } = sessionId;

    /// <summary>Who asks; null: an earlier program, which asks nobody.</summary>
    public Identity? Identity { get; } = identity;
}
