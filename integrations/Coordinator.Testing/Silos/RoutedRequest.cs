using Coordinator.Contracts;
using Coordinator.Replica;

namespace Coordinator.Testing.Silos;

internal interface IRoutedRequest
{
    /// <summary>
    /// Notifies the request that a silo has crashed or been partitioned, so that the leader that it was sent to might
    /// be unreachable.
    /// </summary>
    void LeaderLost();
}

/// <summary>
/// A request that a silo forwards to the leader, waiting for an election if there is no leader. Invariant: a request
/// that might have been proposed is never proposed again (safety rule 15).
/// </summary>
/// <param name="submit">Submits the request to the leader's replica.</param>
/// <param name="refuse">Creates an error response.</param>
/// <param name="isSafeToRepeat">Whether the request can be repeated without side effects.</param>
internal sealed class RoutedRequest<TAnswer>(
    TestGroup group, TestSilo silo, Action<ReplicaMachine, Action<TAnswer>> submit, Func<TAnswer, ErrorCode> errorOf,
    Func<ErrorCode, string, TAnswer> refuse, bool isSafeToRepeat, Action<TAnswer> answered) : IRoutedRequest
{
    private const long LeaderTimeoutUs = 5_000_000;
    private const long RetryUs = 50_000;

    private readonly long _startedUs = group.NowUs;
    private TestSilo? _refused;
    private TestSilo? _asked;
    private int _attempt;
    private bool _isOver;

    public void Begin()
    {
        group.Begin(this);
        Ask();
    }

    public void LeaderLost()
    {
        if (_asked is not { } asked || silo.Reaches(asked))
            return;
        _attempt++;
        _asked = null;
        if (isSafeToRepeat)
            Ask();
        else
            End(refuse(ErrorCode.OutcomeUnknown, "The leading server stopped responding."));
    }

    /// <summary>Abandons the request because its response is no longer needed.</summary>
    public void Abandon()
    {
        _isOver = true;
        group.Ended(this);
    }

    private void Ask()
    {
        if (_isOver)
            return;
        if (group.LeaderFor(silo) is not { } leader)
        {
            if (group.NowUs - _startedUs < LeaderTimeoutUs)
                group.After(RetryUs, Ask);
            else
                End(refuse(ErrorCode.NoQuorum, "The group currently has no leader. The request was not proposed."));
            return;
        }
        int attempt = ++_attempt;
        _asked = leader;
        leader.Post(machine => submit(machine, answer =>
        {
            if (attempt == _attempt)
                Answered(leader, answer);
        }));
    }

    private void Answered(TestSilo leader, TAnswer answer)
    {
        _asked = null;
        if (errorOf(answer) is not (ErrorCode.NotLeader or ErrorCode.Quarantined))
        {
            End(answer);
            return;
        }
        // Retry at the same simulated instant, because another silo might be just about to become the leader. If the
        // same silo rejects the request twice, wait before retrying.
        if (_refused == leader)
            group.After(RetryUs, Ask);
        else
            group.Afterwards(Ask);
        _refused = leader;
    }

    private void End(TAnswer answer)
    {
        if (_isOver)
            return;
        Abandon();
        answered(answer);
    }
}
