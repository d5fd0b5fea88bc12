using Coordinator.Contracts;
using static Coordinator.Client.Machine.MachineClock;

namespace Coordinator.Client.Machine;

/// <summary>A connection comes or goes: all that is open is sent again on the next one.</summary>
internal sealed partial class ClientMachine
{
    private bool IsLinkNeeded => _open.Count > 0 || _open.Unsent.Count > 0 || _leases.IsAny
        || _greetings.IsAny || _sessions.IsAnyAlive;

    /// <summary>The WebSocket of link <paramref name="number"/> is open.</summary>
    public void Connected(int number, ClientInstant now)
    {
        Advance(now);
        if (_move.IsOpening(number))
        {
            _move.OnConnected();
            _open.AddBarrier(_move);
        }
        else
        {
            _link.Greet(number);
        }
        Work();
    }

    /// <summary>Link <paramref name="number"/> could not be opened, or is gone.</summary>
    public void Disconnected(int number, string reason, ClientInstant now)
    {
        Advance(now);
        if (_move.IsOpening(number))
            _move.Fail(reason);
        else if (_link.IsPresent(number))
            OnLinkGone(reason);
        Work();
    }

    private void OnWelcome(Welcome welcome)
    {
        if (!_link.IsGreeting)
            return;
        if (welcome.ProtocolVersion != Limits.ProtocolVersion)
        {
            DropLink($"It speaks version {welcome.ProtocolVersion} of the protocol, not {Limits.ProtocolVersion}.");
            return;
        }
        if (_cluster.FindProblem(welcome) is { } problem)
        {
            DropLink(problem);
            return;
        }
        if (_link.IsHinted && _cluster.IsAnother(welcome.ClusterId))
        {
            DropLink($"It belongs to cluster {welcome.ClusterId}, and not to that of the silo that has named it.");
            return;
        }
        if (_cluster.LearnId(welcome.ClusterId) is { } former)
            ForgetFormer(former);
        if (_cluster.LearnGroups(welcome.Groups))
            OnGroupsLearned();
        _link.Begin(welcome.SiloId);
        _move.OnWelcome();
        _quorum.Begin();
        // A session's life is at stake, a request's only its time: keep-alives first.
        _keepAlives.SendAll();
        _open.SendAgain();
    }

    /// <summary>A request was answered; by way of another silo, if that is named.</summary>
    private void OnServed(string leaderHint)
    {
        if (_move.OnAnswer(leaderHint) && !IsStopping && !HasToStay)
            _move.Open();
    }

    /// <summary>
    /// Who watches something would have it told again, whoever has waited for long could lose its place, and of what is not done twice the
    /// second answer would say so.
    /// </summary>
    private bool HasToStay => _open.All.Any(operation =>
        operation is StreamOperation { Caller: not null } or ReleaseLeaseOperation { Lease: null } or ClusterOperation { IsChange: true }
        || (operation is AcquireOperation { FirstSent: { } sent } && _clock.Monotonic - sent.Monotonic > TimeSpan.FromSeconds(1)));

    /// <summary>
    /// Switches to the new connection once no transaction is in flight on the old one. The cluster returns the results
    /// of a transaction's operations only once, so a repeat on the new connection would not have them (rule 14).
    /// </summary>
    private void ContinueMove()
    {
        if (_move.IsConnected && HasToStay)
        {
            _move.Decline();
        }
        else if (_move.IsConnected && !_open.All.Any(IsTransactionInFlight))
        {
            LeaveLink();
            _move.Finish();
        }
        if (!_move.IsConnected)
            _open.RemoveBarrier(_move);
    }

    private static bool IsTransactionInFlight(Operation operation) =>
        operation is WriteOperation { IsOnWire: true, Kind: Command.OperationOneofCase.Transaction };

    private void CheckLink()
    {
        _move.CheckTime();
        if ((_link.FindSilence() ?? _quorum.FindSilence()) is { } reason)
            DropLink(reason);
    }

    private TimeSpan NextLinkDue() => _link.IsIdle && IsLinkNeeded
        ? _link.NextTry
        : Earlier(Earlier(_link.SilenceEnd, _move.NextDue), Earlier(_quorum.SilenceEnd, QuestionDue()));

    private TimeSpan QuestionDue() => IsStopping ? TimeSpan.MaxValue : _quorum.QuestionDue;

    private void AskForQuorum()
    {
        if (_clock.Monotonic >= QuestionDue())
            _open.Add(_quorum.Ask(_open.NewId()));
    }

    private void DropLink(string reason)
    {
        _link.Disconnect();
        OnLinkGone(reason);
    }

    private void OnLinkGone(string reason)
    {
        _move.Cancel();
        _link.End(reason);
        LeaveLink();
    }

    /// <summary>Whatever was sent on it is sent again on the next one.</summary>
    private void LeaveLink()
    {
        _keepAlives.OnLinkGone();
        if (_quorum.End() is { } question)
            _open.Close(question);
        _open.OnLinkGone();
        foreach (Session session in _sessions)
            session.IsCreateOnWire = false;
    }
}
