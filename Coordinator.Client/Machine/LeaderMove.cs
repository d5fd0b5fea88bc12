using Coordinator.Contracts;
using static Coordinator.Client.Machine.MachineClock;

namespace Coordinator.Client.Machine;

/// <summary>
/// Moves a busy client to the silo whose peer leads: any silo serves everything, but each of the others hands commands on to
/// that one. The new connection is opened beside the old one, which goes on until then. Invariant: what the leader's silo does,
/// or doesn't, costs no request and no session.
/// </summary>
internal sealed class LeaderMove(MachineOptions options, MachineClock clock, EffectList effects, Backoff backoff, Link link)
{
    /// <summary>More commands than reads that were handed on within <see cref="Window"/>: fewer are not worth a connection.</summary>
    public const int HandedOnMin = 100;

    /// <summary>At least; each client takes up to half as long besides, so that they don't all come at once after a change of leader.</summary>
    public static readonly TimeSpan Window = TimeSpan.FromSeconds(10);

    private readonly ExponentialBackoff _retryBackoff = new(TimeSpan.FromMinutes(1), TimeSpan.FromHours(1));

    // New requests are held back while the old connection drains.
    private static readonly TimeSpan DrainTimeout = TimeSpan.FromMilliseconds(250);

    private string _leader = "";
    private int _handedOn;
    private TimeSpan _windowEnd;

    // The connection that is being opened.
    private int? _number;
    private TimeSpan _giveUpAt = TimeSpan.MaxValue;
    private TimeSpan _notBefore = TimeSpan.MinValue;

    public TimeSpan NextDue => _giveUpAt;

    /// <summary>Whether the new connection is open and the old one is being drained.</summary>
    public bool IsConnected { get; private set; }

    public bool IsOpening(int number) => _number == number;

    /// <param name="leaderHint">Where the leader's silo is, if it is another one than that which has answered.</param>
    /// <returns>Whether it is time to move.</returns>
    public bool OnAnswer(string leaderHint)
    {
        if (!options.FollowsLeader || _number is not null)
            return false;
        string? leader = ClientEndpoint.Hinted(leaderHint, link.Endpoint);
        if (leader is null || leader == link.Endpoint.TrimEnd('/'))
        {
            _handedOn = Math.Max(0, _handedOn - 1);
            return false;
        }
        bool isOver = clock.Monotonic >= _windowEnd;
        if (leader == _leader && !isOver)
        {
            _handedOn++;
            return false;
        }
        bool isWorthIt = leader == _leader && _handedOn >= HandedOnMin && clock.Monotonic >= _notBefore;
        (_leader, _handedOn) = (leader, 1);
        _windowEnd = clock.Monotonic + backoff.Spread(Window);
        return isWorthIt;
    }

    public void Open()
    {
        _number = link.NewNumber();
        _giveUpAt = clock.Monotonic + options.SilenceMax;
        effects.Add(new ClientEffect.ConnectBeside(_number.Value, _leader));
    }

    public void OnConnected()
    {
        IsConnected = true;
        _giveUpAt = Earlier(_giveUpAt, clock.Monotonic + DrainTimeout);
    }

    /// <summary>The connection is there, and the link goes on over it.</summary>
    public void Finish()
    {
        (int number, _number) = (_number!.Value, null);
        IsConnected = false;
        _giveUpAt = TimeSpan.MaxValue;
        Rest();
        link.MoveTo(number, _leader);
    }

    /// <summary>The silo at the link's end is one of the cluster.</summary>
    public void OnWelcome()
    {
        if (link.Endpoint == _leader)
            _retryBackoff.Reset();
    }

    /// <summary>It can't be reached from here, or not in time.</summary>
    public void Fail(string reason)
    {
        effects.Log(new ClientEvent.NotMoved(_leader, reason));
        Decline();
    }

    /// <summary>It is there, but something has begun meanwhile that would suffer.</summary>
    public void Decline()
    {
        Rest();
        Cancel();
    }

    public void CheckTime()
    {
        if (clock.Monotonic < _giveUpAt)
            return;
        if (IsConnected)
            Decline();
        else
            Fail($"It was silent for {options.SilenceMax}.");
    }

    /// <summary>The link that it was to take over from is gone, or not needed any more.</summary>
    public void Cancel()
    {
        if (_number is { } number)
            effects.Add(new ClientEffect.Disconnect(number));
        _number = null;
        IsConnected = false;
        _giveUpAt = TimeSpan.MaxValue;
    }

    /// <summary>The longer, the more often it was in vain.</summary>
    private void Rest() => _notBefore = clock.Monotonic + _retryBackoff.NextDelay();
}
