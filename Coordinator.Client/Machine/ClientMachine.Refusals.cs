using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>Silos refuse: for now, for good, or since they make no sense of what was sent.</summary>
internal sealed partial class ClientMachine
{
    // With so many waits on a connection there may be no room for anything else: earlier silos take 1,024 requests, waits included.
    private const int CrowdingWaitsMin = 900;

    private void OnTransientRefusal(Operation operation, ErrorCode code, string message, string leaderHint)
    {
        // Nobody waits for this acquire: it is asked for again only if its cancel finds no trace of it.
        if (operation is AcquireOperation { Caller: null })
            operation.RetryAt = TimeSpan.MaxValue;
        else
            _open.RetryLater(operation);
        if (code == ErrorCode.Overloaded && operation is not AcquireOperation { IsTry: false })
            LetWaitGiveWay();
        OnRefusal(code, message, leaderHint);
    }

    /// <summary>The refusal says nothing about the request.</summary>
    private void OnRefusal(ErrorCode code, string message, string leaderHint)
    {
        if (code is not (ErrorCode.Overloaded or ErrorCode.TooManyOpenRequests))
            _quorum.AskBy(_clock.Monotonic);
        if (_link.OnRefusal(code, message, leaderHint) is { } reason)
            DropLink(reason);
    }

    /// <summary>
    /// Something was refused because the silo has too many requests. If those are waits, it may be the very release that they wait for.
    /// So the last one gives way: it goes on in the log, and its answer is asked for again a little later.
    /// </summary>
    private void LetWaitGiveWay()
    {
        AcquireOperation[] waits = [.. _open.All.OfType<AcquireOperation>().Where(acquire => acquire is { IsTry: false, IsOnWire: true })];
        if (waits.Length < CrowdingWaitsMin)
            return;
        AcquireOperation last = waits.MaxBy(acquire => acquire.Id)!;
        _open.Abandon(last);
        _open.OffWire(last);
        // What nobody waits for any more is asked for again only if its cancel finds no trace of it.
        last.RetryAt = last.Caller is null ? TimeSpan.MaxValue : _clock.Monotonic + _options.BackoffMax;
        _open.Arm(last);
    }

    /// <summary>
    /// The log has not executed the command, because it stores too many results of the session. The repeat confirms all
    /// responses that have arrived since, which makes room.
    /// </summary>
    private void OnFullTable(CommandOperation command)
    {
        // The window may have passed a detached wait, and a command cannot confirm its own response.
        long answeredBelow = Math.Min(command.Session!.Window.AnsweredBelow, command.Slot!.RequestId);
        if (command.Frame!.Command.AnsweredBelow < answeredBelow)
        {
            // The one that was sent may still be read by another thread.
            command.Frame = command.Frame.Clone();
            command.Frame.Command.AnsweredBelow = answeredBelow;
            return;
        }
        // What is kept came after the oldest that is open. That one can't get in any more, however late it comes, until the log hears of
        // a higher id. So it is over: asked for again under a new one, or, of a wait that is cancelled, not at all.
        if (command is CancelOperation { Acquire: { IsResolved: false, Slot: { } slot } } cancel && slot.RequestId == answeredBelow)
            _holdings.OnCancelAnswer(cancel, new CommandResult { Outcome = Outcome.Cancelled });
        else if (command.Slot.RequestId != answeredBelow)
            return;
        else if (command is not AcquireOperation acquire)
            _open.Reissue(command);
        else if (acquire is { Caller: not null, Cancel: null })
            _holdings.AskAnew(acquire);
    }

    /// <summary>The silo could not make sense of a frame, or of the connection.</summary>
    private void OnFailure(long correlationId, Failure failure)
    {
        if (_sessions.Current is { Phase: SessionPhase.Opening, IsCreateOnWire: true } opening
            && opening.CorrelationId == correlationId && !ErrorRules.IsTransient(failure.Code))
        {
            _link.Unexpect();
            FailOpening(opening, failure.Code, failure.Message);
        }
        else if (_open.FindSent(correlationId) is { } operation)
        {
            _open.OffWire(operation);
            OnFailedOperation(operation, failure);
        }
        else
        {
            if (failure.Code == ErrorCode.RequestTooLarge)
                RefuseTooLarge(failure);
            DropLink($"It refused a frame: {failure.Code}. {failure.Message}");
        }
    }

    private void OnFailedOperation(Operation operation, Failure failure)
    {
        if (ErrorRules.IsTransient(failure.Code)
            || operation is not (QueryOperation or WriteOperation or AcquireOperation or LeaseOperation
                or StreamOperation or ClusterOperation))
        {
            OnTransientRefusal(operation, failure.Code, failure.Message, "");
            return;
        }
        if (operation is SessionStream { Session: { } session })
        {
            _holdings.ObserveLater(session, failure.Code, failure.Message);
            return;
        }
        _callers.Complete(operation, new Completion.Refused(failure.Code, failure.Message));
        if (operation is QueryOperation query)
            _holdings.OnRefused(query);
        if (operation is WriteOperation { Sends: > 1 })
            _open.CloseInDoubt(operation);
        else if (operation is not AcquireOperation acquire)
            _open.Close(operation);
        // An earlier sending may have been understood, and wait in the log.
        else if (acquire.Sends > 1 || acquire.Cancel is not null)
            _holdings.Withdraw(acquire);
        else
            _holdings.Resolve(acquire);
    }

    /// <summary>
    /// An earlier silo takes a frame for too large when only what it adds to its request is too much. It doesn't say which one it
    /// was: sent again, that one would end the next connection too, and the session with it.
    /// </summary>
    private void RefuseTooLarge(Failure failure)
    {
        foreach (Operation operation in _open.InOrder())
        {
            if (operation is not WriteOperation { IsOnWire: true } || operation.Frame!.CalculateSize() <= Limits.RequestBytesMax)
                continue;
            _callers.Complete(operation, operation.Sends > 1
                ? new Completion.OutcomeUnknown("The write is too large for this silo. Another one may have done it.")
                : new Completion.Refused(failure.Code, failure.Message));
            if (operation.Sends > 1)
                _open.CloseInDoubt(operation);
            else
                _open.Close(operation);
        }
    }
}
