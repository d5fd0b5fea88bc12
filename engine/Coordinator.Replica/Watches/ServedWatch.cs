using Coordinator.Contracts;

namespace Coordinator.Replica;

/// <summary>
/// Serves one watch of a client connection in a simulated silo, by submitting one ticket after another as a real silo
/// does.
/// </summary>
/// <remarks>
/// Each ticket starts where the last page ended. After the first page, only the client, a closed connection or an error
/// from the cluster ends the watch.
/// </remarks>
internal abstract class ServedWatch(Watch watch, long nowUs)
{
    private const long RetryUs = 50_000;

    /// <summary>How long the watch waits for a leader before its first page.</summary>
    private const long LeaderTimeoutUs = 5_000_000;

    private readonly WatchPosition _position = new(watch);
    private WatchTicket? _ticket;
    private bool _isOver;

    public void Ask()
    {
        if (!_isOver)
            _ticket = Submit(_position.Next());
    }

    public void End()
    {
        _isOver = true;
        if (_ticket is { } ticket)
            Forget(ticket);
    }

    protected abstract long NowUs { get; }

    /// <summary>Submits a ticket, whose page must be reported through <see cref="Answered"/>.</summary>
    protected abstract WatchTicket Submit(Watch next);

    protected abstract void Forget(WatchTicket ticket);

    protected abstract void After(long delayUs, Action action);

    protected abstract void Send(WatchPage page);

    protected void Answered(WatchPage page)
    {
        if (_isOver)
            return;
        if (page.Error is ErrorCode.NotLeader or ErrorCode.NoQuorum or ErrorCode.Stopping or ErrorCode.Quarantined)
        {
            if (_position.HasBegun || NowUs - nowUs < LeaderTimeoutUs)
            {
                After(RetryUs, Ask);
                return;
            }
            _isOver = true;
            Send(new WatchPage { Error = ErrorCode.NoQuorum });
            return;
        }
        _position.Advance(page);
        Send(page);
        if (page.Error == ErrorCode.Ok)
            Ask();
        else
            _isOver = true;
    }
}
