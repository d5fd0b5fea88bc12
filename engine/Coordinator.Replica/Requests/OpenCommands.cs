using Coordinator.Contracts;
using Coordinator.Raft;
using Google.Protobuf;

namespace Coordinator.Replica;

/// <summary>
/// The tickets of commands that this replica appended as leader, by log position, and of waits by the index of their
/// acquire. Invariant: a ticket matches an applied entry only if index and term are those it was appended with; with
/// another term at its index it has certainly not happened. So tickets outlive a loss of leadership.
/// </summary>
internal sealed class OpenCommands
{
    private readonly Queue<CommandTicket> _appended = new();

    /// <summary>
    /// Past their deadlines, and before all in <see cref="_appended"/>: whoever asked was told that nobody knows, or waits however
    /// long it takes. Their entries are in the log, and may yet be committed.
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

    /// <summary>The ticket of the entry about to be applied, or null. Tickets that lost their place go to
    /// <paramref name="lost"/>.</summary>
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
    /// A new leader gives up what its log lacks, and so keeps the queue in log order. Given up, not decided: a peer that
    /// has the entry may win the next election and commit it, until an entry of this term is committed (Raft §5.4.2).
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

    /// <summary>Whether the same request, of the same session, is in the log and not applied yet.</summary>
    public bool Holds(Command command) => _overdue.Concat(_appended)
        .Any(ticket => ticket.Command.RequestId == command.RequestId && ticket.Command.SessionId == command.SessionId);

    /// <summary>Whether a session or lease with the nonce may be in the log and not applied yet. Of an overdue one nobody knows any more.</summary>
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

    /// <summary>What is left of a request that nobody waits for: its entry may stay undecided for as long as this peer is cut off.</summary>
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

    /// <summary>Nobody waits for this ticket any more; what it asked for stands.</summary>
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
        // In the order of the log, never of the hash.
        foreach (long index in _waits.Keys.Order().ToList())
            tickets.AddRange(_waits[index]);
        _waits.Clear();
    }
}
