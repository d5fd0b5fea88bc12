using Coordinator.Contracts;
using Coordinator.Raft;
using Coordinator.Replica.State;
using Google.Protobuf;

namespace Coordinator.Replica;

/// <summary>
/// The commands that this replica has put into the log, until their callers know what became of them. Invariant: each is answered once,
/// and "it has not happened" only if the log says so (rule 15).
/// </summary>
internal sealed class CommandAnswers(ReplicaContext replica, LogTime time)
{
    private readonly OpenCommands _open = new();
    private readonly List<CommandTicket> _taken = [];

    /// <summary>Of the entry being applied: no longer among the open ones, and not answered yet.</summary>
    private CommandTicket? _applying;

    /// <summary>Since when this replica, suspended, has known that others have committed what it can't apply.</summary>
    private long _missesSinceUs = long.MaxValue;

    public bool IsEmpty => _open.IsEmpty;

    public void Proposed(CommandTicket ticket, ProposalResult result)
    {
        if (result == ProposalResult.Appended)
            Appended(ticket, replica.Raft.LastIndex);
        else
            Refuse(ticket, Refusals.CodeOf(result));
    }

    public void Appended(CommandTicket ticket, long index)
    {
        _open.Appended(ticket, index, replica.Raft.Term);
        time.Appended(index);
    }

    /// <summary>A repeat then has to go into the log, where it is answered as the first one was (rule 14).</summary>
    public bool MayHaveHappened(Command command)
    {
        ByteString nonce = command.CreateSession?.Nonce ?? command.AcquireLease?.Nonce ?? ByteString.Empty;
        return (command.RequestId != 0 || !nonce.IsEmpty)
            && (replica.State.AppliedTerm != replica.Raft.Term
                || (nonce.IsEmpty
                    ? _open.Holds(command) || replica.State.KnowsRequestOf(command)
                    : _open.HoldsNonce(nonce) || replica.State.KnowsNonceOf(command)));
    }

    /// <summary>Who waits for the entry; null: nobody here.</summary>
    public CommandTicket? BeginApplying(in Entry entry)
    {
        _applying = _open.Match(entry.Index, entry.Term, _taken);
        FailTaken(ErrorCode.NotLeader, "The command was not replicated before the leader changed; it has not happened.");
        return _applying;
    }

    /// <param name="result">Of the entry for which <see cref="BeginApplying"/> was called.</param>
    public void Applied(ApplyResult result, ApplyEffects effects)
    {
        foreach (WaitEnded ended in effects.WaitsEnded)
            EndWait(ended.EntryIndex, ended.Result);
        if (_applying is KeepAliveBatch batch)
            AnswerKeepAlives(batch);
        else if (_applying is { } ticket)
            Settle(ticket, result);
        _applying = null;
    }

    /// <summary>The entry for which <see cref="BeginApplying"/> was called, if any, is not applied here.</summary>
    public void FailApplying(string why)
    {
        if (_applying is not { } ticket)
            return;
        _applying = null;
        _taken.Add(ticket);
        FailTaken(ErrorCode.OutcomeUnknown, why);
    }

    public void Complete(CommandTicket ticket, CommandResult result, string? message = null)
    {
        if (ticket.IsCompleted)
            return;
        ticket.IsCompleted = true;
        // The state says what a code means in general.
        if (result.Error != ErrorCode.Ok && (message is null || message == ErrorText.Of(result.Error)))
            message = HoldingText.Of(result.Error, ticket.Command);
        var answer = new CommandAnswer { Position = replica.GetPosition(), Result = result };
        if (message is not null)
            answer.Message = message;
        replica.Effects.Completed.Add((ticket, answer));
    }

    public void Refuse(CommandTicket ticket, ErrorCode code) =>
        Complete(ticket, new CommandResult { Error = code }, Refusals.TextOf(code));

    public void Refuse(KeepAliveTicket ticket, ErrorCode code) => replica.Effects.KeptAlive.Add(
        (ticket, new KeepAliveAnswer { SessionId = ticket.SessionId, Error = code }));

    public void Refuse(KeepAliveBatch batch, ErrorCode code, string? message = null)
    {
        foreach (CommandTicket renewal in batch.Renewals)
            Complete(renewal, new CommandResult { Error = code }, message ?? Refusals.TextOf(code));
        foreach (KeepAliveTicket ticket in batch.Tickets)
            Refuse(ticket, code);
    }

    /// <summary>Nobody waits for this ticket any more; the command itself stands.</summary>
    public void Forget(CommandTicket ticket) => _open.Forget(ticket);

    /// <summary>This replica begins to lead.</summary>
    public void FailWhatLogLacks()
    {
        RawNode raft = replica.Raft;
        _open.DropNotIn((index, term) => raft.TermAt(index) == term, _taken);
        FailTaken(ErrorCode.OutcomeUnknown, "The leader changed; another peer may have the command and commit it yet.");
    }

    /// <summary>What becomes of them will not be known here.</summary>
    public void FailAll(string why)
    {
        _open.TakeAppended(_taken);
        _open.TakeWaits(_taken);
        FailTaken(ErrorCode.OutcomeUnknown, why);
    }

    public void FailOverdue()
    {
        _open.TakeOverdue(replica.NowUs, _taken);
        FailTaken(ErrorCode.OutcomeUnknown, "No quorum decided the command in time; it may or may not happen.");
        GiveUpWaits();
    }

    /// <summary>The replica runs, or doesn't, from now on.</summary>
    public void ServiceChanged() => _missesSinceUs = long.MaxValue;

    /// <summary>A suspended replica applies nothing: whether others go on without it, it can only hear.</summary>
    public void HearCommitted(long index)
    {
        if (replica.Service == ServiceState.Suspended && index > replica.State.AppliedIndex)
            _missesSinceUs = Math.Min(_missesSinceUs, replica.NowUs);
    }

    /// <summary>
    /// Others may have granted a lock to somebody who waits here, and who would not hear of it before the database is back. Asked for
    /// again, the answer comes from the leader.
    /// </summary>
    private void GiveUpWaits()
    {
        if (replica.Service != ServiceState.Suspended || replica.NowUs - _missesSinceUs < replica.Options.CommandTimeoutUs)
            return;
        _open.TakeWaits(_taken);
        FailTaken(ErrorCode.OutcomeUnknown, "This replica's database is away, and others may have ended the wait; ask again.");
    }

    private void Settle(CommandTicket ticket, ApplyResult result)
    {
        if (result.WaitIndex == 0)
        {
            Complete(ticket, result.Result, result.Message);
            return;
        }
        _open.Wait(ticket, result.WaitIndex);
        replica.Effects.Queued.Add((ticket, result.WaitIndex));
    }

    private void EndWait(long waitIndex, CommandResult result)
    {
        if (_open.WaitEnded(waitIndex) is not { } tickets)
            return;
        foreach (CommandTicket ticket in tickets)
            Complete(ticket, result);
    }

    private void AnswerKeepAlives(KeepAliveBatch batch)
    {
        foreach (CommandTicket renewal in batch.Renewals)
            Complete(renewal, replica.State.ResultOfShared(renewal.Command));
        foreach (KeepAliveTicket ticket in batch.Tickets)
        {
            bool alive = replica.State.TryGetSessionTtl(ticket.SessionId, out long ttlUs);
            // It was not applied yet when this was asked for.
            if (alive && !replica.State.IsOwnSession(ticket.SessionId, ticket.Identity))
            {
                Refuse(ticket, ErrorCode.PermissionDenied);
                continue;
            }
            replica.Effects.KeptAlive.Add((ticket, new KeepAliveAnswer
            {
                SessionId = ticket.SessionId,
                TtlUs = ttlUs,
                Error = alive ? ErrorCode.Ok : ErrorCode.SessionNotFound,
            }));
        }
    }

    private void FailTaken(ErrorCode code, string message)
    {
        foreach (CommandTicket ticket in _taken)
        {
            if (ticket is KeepAliveBatch batch)
                Refuse(batch, code, message);
            else
                Complete(ticket, new CommandResult { Error = code }, message);
        }
        _taken.Clear();
    }
}
