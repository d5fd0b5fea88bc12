using Coordinator.Contracts;
using Coordinator.Raft;
using Google.Protobuf;

namespace Coordinator.Replica;

/// <summary>
/// Tracks the tickets of commands that this replica appended as leader by log position, and the tickets of waits by the
/// index of their acquire.
/// </summary>
/// <remarks>
/// A ticket matches an applied entry only if both the index and the term are equal. A different term at its index
/// proves that the command was not executed. Tickets can therefore outlive a loss of leadership.
/// </remarks>
internal sealed class OpenCommands
{
    private readonly Queue<CommandTicket> _appended = new();

    /// <summary>
    /// The tickets that are past their deadline, all of which precede <see cref="_appended"/>. Their callers either
    /// received an unknown outcome or wait without a limit. Their entries are in the log and can still be committed.
    /// </summary>
    private readonly Queue<CommandTicket> _overdue = new();
    private readonly Dictionary<long, List<CommandTicket>> _waits = [];

    public int Count => _appended.Count;

    public bool IsEmpty => _appended.Count == 0 && _waits.Count == 0;

    public void Appended(CommandTicket ticket, long index, Term term)
    {
        ticket.EntryIndex = index;
        ticket.EntryTerm = term;
        _appended.Enqueue(ticket);
    }

    /// <summary>
    /// Returns the ticket of the entry that is about to be applied, or <see langword="null"/>. Tickets whose entries
    /// were replaced are added to <paramref name="lost"/>.
    /// </summary>
    public CommandTicket? Match(long index, Term term, List<CommandTicket> lost) =>
        Match(_overdue, index, term, lost) ?? Match(_appended, index, term, lost);

    private static CommandTicket? Match(Queue<CommandTicket> tickets, long index, Term term, List<CommandTicket> lost)
    {
        while (tickets.TryPeek(out CommandTicket? head) && head.EntryIndex <= index)
        {
            tickets.Dequeue();
            if (head.EntryIndex == index && head.EntryTerm == term)
                return head.IsCompleted ? null : head;
            if (!head.IsCompleted)
                lost.Add(head);
        }
        return null;
    }

    /// <summary>
    /// Removes the tickets whose entries are not in a new leader's log, which keeps the queue in log order. Their
    /// outcome is still unknown. Until an entry of this term is committed, a peer that has such an entry can win an
    /// election and commit it (Raft §5.4.2).
    /// </summary>
    public void DropNotIn(Func<long, Term, bool> logHolds, List<CommandTicket> lost)
    {
        foreach (Queue<CommandTicket> tickets in new[] { _overdue, _appended })
        {
            int count = tickets.Count;
            for (int i = 0; i < count; i++)
            {
                CommandTicket ticket = tickets.Dequeue();
                if (logHolds(ticket.EntryIndex, ticket.EntryTerm))
                    tickets.Enqueue(ticket);
                else if (!ticket.IsCompleted)
                    lost.Add(ticket);
            }
        }
    }

    /// <summary>
    /// Returns whether a request with the same session and request ID is in the log and not yet applied.
    /// </summary>
    public bool Holds(Command command) => _overdue.Concat(_appended)
        .Any(ticket => ticket.Command.RequestId == command.RequestId && ticket.Command.SessionId == command.SessionId);

    /// <summary>
    /// Returns whether a session or lease with this nonce may be in the log and not yet applied. Overdue tickets do not
    /// retain their nonce, so any overdue ticket counts as a match.
    /// </summary>
    public bool HoldsNonce(ByteString nonce) => _overdue.Count > 0 || _appended.Any(
        ticket => nonce.Equals(ticket.Command.CreateSession?.Nonce) || nonce.Equals(ticket.Command.AcquireLease?.Nonce));

    public void TakeOverdue(long nowUs, List<CommandTicket> overdue)
    {
        while (_appended.TryPeek(out CommandTicket? head) && (head.IsCompleted || head.DeadlineUs <= nowUs))
        {
            _appended.Dequeue();
            _overdue.Enqueue(head is { AwaitsDecision: true, IsCompleted: false } ? head : TraceOf(head));
            if (!head.IsCompleted && !head.AwaitsDecision)
                overdue.Add(head);
        }
    }

    public void TakeAppended(List<CommandTicket> tickets)
    {
        while (_overdue.TryDequeue(out CommandTicket? ticket) || _appended.TryDequeue(out ticket))
        {
            if (!ticket.IsCompleted)
                tickets.Add(ticket);
        }
    }

    /// <summary>
    /// Creates a small placeholder for a request whose caller has stopped waiting. Its entry can stay undecided for as
    /// long as this peer is partitioned.
    /// </summary>
    private static CommandTicket TraceOf(CommandTicket ticket) =>
        new(new Command { SessionId = ticket.Command.SessionId, RequestId = ticket.Command.RequestId }, default)
        {
            EntryIndex = ticket.EntryIndex,
            EntryTerm = ticket.EntryTerm,
            IsCompleted = true,
        };

    public void Wait(CommandTicket ticket, long waitIndex)
    {
        ticket.WaitIndex = waitIndex;
        if (!_waits.TryGetValue(waitIndex, out List<CommandTicket>? tickets))
            _waits.Add(waitIndex, tickets = []);
        tickets.Add(ticket);
    }

    public List<CommandTicket>? WaitEnded(long waitIndex) =>
        _waits.Remove(waitIndex, out List<CommandTicket>? tickets) ? tickets : null;

    /// <summary>Abandons a ticket whose caller has stopped waiting. The command itself is not canceled.</summary>
    public void Forget(CommandTicket ticket)
    {
        ticket.IsCompleted = true;
        if (ticket.WaitIndex != 0 && _waits.TryGetValue(ticket.WaitIndex, out List<CommandTicket>? tickets)
            && tickets.Remove(ticket) && tickets.Count == 0)
        {
            _waits.Remove(ticket.WaitIndex);
        }
    }

    public void TakeWaits(List<CommandTicket> tickets)
    {
        // Use log order, because hash order is not deterministic.
        foreach (long index in _waits.Keys.Order().ToList())
            tickets.AddRange(_waits[index]);
        _waits.Clear();
    }
}
