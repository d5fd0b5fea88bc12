using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>Handles frames from the server. Duplicate, late and unknown frames are ignored.</summary>
internal sealed partial class ClientMachine
{
    /// <summary>Handles a frame that was received on the connection identified by <paramref name="number"/>.</summary>
    public void Received(int number, ServerFrame frame, ClientInstant now)
    {
        Advance(now);
        if (!IsForeign(frame) && _link.Hear(number))
            OnFrame(frame);
        Work();
    }

    /// <summary>
    /// Records how long ago the connection identified by <paramref name="number"/> last received data. On a slow
    /// network, even a partial frame shows that the server is alive. This method does not advance the state machine's
    /// clock.
    /// </summary>
    public void Heard(int number, TimeSpan silence, ClientInstant now) => _link.HearPart(number, now.Monotonic - silence);

    private void OnFrame(ServerFrame frame)
    {
        switch (frame.BodyCase)
        {
            case ServerFrame.BodyOneofCase.Welcome:
                OnWelcome(frame.Welcome);
                break;
            case ServerFrame.BodyOneofCase.Command:
                OnCommandAnswer(frame.CorrelationId, frame.Command);
                break;
            case ServerFrame.BodyOneofCase.Query:
                OnQueryAnswer(frame.CorrelationId, frame.Query);
                break;
            case ServerFrame.BodyOneofCase.Cluster:
                OnClusterAnswer(frame.CorrelationId, frame.Cluster);
                break;
            case ServerFrame.BodyOneofCase.KeepAlive:
                OnKeepAliveAnswer(frame.CorrelationId, frame.KeepAlive);
                break;
            case ServerFrame.BodyOneofCase.SessionEnded:
                OnSessionEnded(frame.SessionEnded);
                break;
            case ServerFrame.BodyOneofCase.Failure:
                OnFailure(frame.CorrelationId, frame.Failure);
                break;
            case ServerFrame.BodyOneofCase.WatchPage:
                OnWatchPage(frame.CorrelationId, frame.WatchPage);
                break;
            case ServerFrame.BodyOneofCase.Goodbye:
                DropLink($"The server is closing the connection: {frame.Goodbye.Reason}");
                break;
        }
    }

    private void OnCommandAnswer(long correlationId, CommandAnswer answer)
    {
        CommandResult result = answer.Result ?? new CommandResult { Error = ErrorCode.Internal };
        if (_sessions.Current is { Phase: SessionPhase.Opening, IsCreateOnWire: true } opening
            && opening.CorrelationId == correlationId)
        {
            OnCreateAnswer(opening, answer, result);
            return;
        }
        Operation? operation = _open.FindSent(correlationId);
        if (operation is LeaseOperation lease)
        {
            OnLeaseAnswer(lease, answer, result);
            return;
        }
        if (operation is not CommandOperation command || (result.Error == ErrorCode.Ok && result.Outcome == Outcome.Queued))
            return;
        _open.OffWire(command);
        if (!ErrorRules.IsTransient(result.Error) || result.Error == ErrorCode.TooManyOpenRequests)
            command.Session!.Window.OnAnswered(command.Slot!);
        if (ErrorRules.IsTransient(result.Error))
        {
            OnTransientRefusal(command, result.Error, answer.Message, answer.LeaderHint);
            if (result.Error == ErrorCode.TooManyOpenRequests)
                OnFullTable(command);
            return;
        }
        _link.OnGoodAnswer();
        OnServed(answer.LeaderHint);
        _quorum.OnHeard();
        _cluster.Saw(answer.Position);
        if (result.Outcome == Outcome.Granted && _holdings.IsInDoubt(command))
            _open.RetryLater(command);
        else if (result.Error == ErrorCode.SessionNotFound)
            OnSessionGone(command);
        else
            OnFinalAnswer(command, answer, result);
    }

    private void OnFinalAnswer(CommandOperation command, CommandAnswer answer, CommandResult result)
    {
        Session session = command.Session!;
        switch (command)
        {
            case AcquireOperation or CancelOperation or ReleaseOperation or HoldingOperation or MarkOperation:
                _holdings.OnAnswer(command, answer, result);
                break;
            // Any other error code means that the server rejected the revocation before it reached the log, so send it
            // again.
            case RevokeOperation when result.Error is not (ErrorCode.Ok or ErrorCode.NotWaiting or ErrorCode.RequestMismatch):
                _open.Reissue(command);
                break;
            case RevokeOperation:
                _open.Close(command);
                break;
            case WriteOperation { Sends: > 1 } when result.Error == ErrorCode.RequestIdStale:
                _callers.Complete(command, new Completion.OutcomeUnknown("The cluster no longer stores the result of the write. The write may or may not have been applied."));
                _open.Close(command);
                break;
            // A server asks the application instances to validate a settings change before it passes the change to the
            // Raft group. A rejection of a resent write therefore does not show whether the group applied an earlier
            // attempt.
            case WriteOperation { Sends: > 1 } when result.Error is ErrorCode.ReleaseNotChecked or ErrorCode.ReleaseRefused:
                _callers.Complete(command, new Completion.OutcomeUnknown(
                    "The instances that use these settings did not approve the resent change. An earlier attempt may have been applied."));
                _open.CloseInDoubt(command);
                break;
            // A server can reject a resent write without consulting the log, while an earlier attempt is still in
            // transit and could be applied.
            case WriteOperation { Sends: > 1 } when result.Error != ErrorCode.Ok:
                _callers.Complete(command, new Completion.Answered(answer, session.Id));
                _open.CloseInDoubt(command);
                break;
            default:
                _callers.Complete(command, new Completion.Answered(answer, session.Id));
                _open.Close(command);
                break;
        }
        EndOnceAllIsSaid(session);
    }

    /// <summary>
    /// Handles a response that reports that the command's session has ended in the cluster. A write that was sent only
    /// once was certainly not executed, so it is sent again in the next session. For a write that was sent several
    /// times, an earlier attempt might have been executed.
    /// </summary>
    private void OnSessionGone(CommandOperation command)
    {
        Session session = command.Session!;
        if (command is WriteOperation { Sends: 1, Caller: not null })
            _open.SendInNextSession(command);
        if (session.IsAlive)
            Lose(session, "The cluster ended the session.");
        else
            EndWithSession(command);
    }

    private void OnLeaseAnswer(LeaseOperation operation, CommandAnswer answer, CommandResult result)
    {
        _open.OffWire(operation);
        if (ErrorRules.IsTransient(result.Error))
        {
            _open.RetryLater(operation);
            OnRefusal(result.Error, answer.Message, answer.LeaderHint);
            return;
        }
        _link.OnGoodAnswer();
        OnServed(answer.LeaderHint);
        _quorum.OnHeard();
        _cluster.Saw(answer.Position);
        _leases.OnAnswer(operation, answer, result);
    }

    private void OnKeepAliveAnswer(long correlationId, KeepAliveAnswer answer)
    {
        if (_keepAlives.TakeAsked(correlationId) is not var (session, sent))
            return;
        if (answer.Error == ErrorCode.SessionNotFound)
        {
            _quorum.OnHeard();
            Lose(session, "The cluster ended the session.");
        }
        else if (answer.Error != ErrorCode.Ok)
        {
            _quorum.OnRefused(answer.Error);
            OnRefusal(answer.Error, "", "");
        }
        else
        {
            _link.OnGoodAnswer();
            _quorum.OnHeard();
            _keepAlives.Extend(session, sent, answer.TtlUs);
        }
    }

    private void OnQueryAnswer(long correlationId, QueryAnswer answer)
    {
        if (_open.FindSent(correlationId) is not QueryOperation query)
            return;
        _open.OffWire(query);
        if (ErrorRules.IsTransient(answer.Error))
        {
            if (_quorum.IsQuestion(query))
                _quorum.OnRefused(answer.Error);
            OnTransientRefusal(query, answer.Error, answer.Message, answer.LeaderHint);
            return;
        }
        // A successful quorum check does not mean that the server would now accept the other requests that it rejected,
        // so it does not count as a normal successful response.
        if (_quorum.IsQuestion(query))
        {
            _quorum.OnQuestionAnswered(_open.All.Any(operation => operation is StreamOperation));
        }
        else
        {
            _link.OnGoodAnswer();
            OnServed(answer.LeaderHint);
        }
        if (query.Query.Serializable)
            _quorum.OnOwnStateShown();
        else
            _quorum.OnHeard();
        _cluster.Saw(answer.Position);
        if (query.Measures is { Holding: { Node: not null, Unmeasured: not null } unmeasured } && _holdings.IsInDoubt(unmeasured.Session))
        {
            _open.RetryLater(query);
            return;
        }
        _callers.Complete(query, IsRolledBack(query.Query, answer)
            ? new Completion.Refused(ErrorCode.RolledBack, ErrorText.Of(ErrorCode.RolledBack))
            : new Completion.Read(answer, _cluster.Id));
        _open.Close(query);
        _holdings.OnAnswer(query, answer);
    }

    private static bool IsRolledBack(Query asked, QueryAnswer answer) =>
        answer.Error == ErrorCode.RolledBack || (answer.Position?.Index ?? 0) < asked.SeenIndex;

    private void OnClusterAnswer(long correlationId, ClusterAnswer answer)
    {
        if (_open.FindSent(correlationId) is not ClusterOperation cluster)
            return;
        _open.OffWire(cluster);
        if (ErrorRules.IsTransient(answer.Error))
        {
            OnTransientRefusal(cluster, answer.Error, answer.Message, "");
            return;
        }
        _link.OnGoodAnswer();
        _callers.Complete(cluster, new Completion.Administered(answer));
        _open.Close(cluster);
    }
}
