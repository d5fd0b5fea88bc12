using Coordinator.Contracts;
using static Coordinator.Client.Machine.MachineClock;

namespace Coordinator.Client.Machine;

/// <summary>
/// Moves a busy client to the leader's server, because every other server must forward commands there. The new
/// connection is opened while the old one stays in use. Invariant: no failure of the leader's server during a move
/// loses a request or a session.
/// </summary>
internal sealed class LeaderMove(MachineOptions options, MachineClock clock, EffectList effects, Backoff backoff, Link link)
{
    /// <summary>
    /// The minimum excess of forwarded commands over locally served requests within <see cref="Window"/> that justifies
    /// a move.
    /// </summary>
    public const int HandedOnMin = 100;

    /// <summary>
    /// The minimum measurement window. Each client adds up to 50% of jitter, so that clients do not all move at once
    /// after a leader change.
    /// </summary>
    public static readonly TimeSpan Window = TimeSpan.FromSeconds(10);

    private readonly ExponentialBackoff _retryBackoff = new(TimeSpan.FromMinutes(1), TimeSpan.FromHours(1));

    // New requests are held back while the old connection drains.
    private static readonly TimeSpan DrainTimeout = TimeSpan.FromMilliseconds(250);

    private string _leader = "";
    private int _handedOn;
    private TimeSpan _windowEnd;

    // The number of the connection that is being opened.
    private int? _number;
    private TimeSpan _giveUpAt = TimeSpan.MaxValue;
    private TimeSpan _notBefore = TimeSpan.MinValue;

    public TimeSpan NextDue => _giveUpAt;

    /// <summary>Whether the new connection is open and the old one is being drained.</summary>
    public bool IsConnected { get; private set; }

    public bool IsOpening(int number) => _number == number;

    /// <summary>Counts a served request.</summary>
    /// <param name="leaderHint">The address of the leader's server, if a different server responded.</param>
    /// <returns>Whether the client should move now.</returns>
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

    /// <summary>Switches the link to the new connection.</summary>
    public void Finish()
    {
        (int number, _number) = (_number!.Value, null);
        IsConnected = false;
        _giveUpAt = TimeSpan.MaxValue;
        Rest();
        link.MoveTo(number, _leader);
    }

    /// <summary>
    /// Resets the delay between moves after the leader's server has been accepted as a member of the cluster.
    /// </summary>
    public void OnWelcome()
    {
        if (link.Endpoint == _leader)
            _retryBackoff.Reset();
    }

    /// <summary>Abandons the move because the leader's server could not be reached in time.</summary>
    public void Fail(string reason)
    {
        effects.Log(new ClientEvent.NotMoved(_leader, reason));
        Decline();
    }

    /// <summary>Abandons the move because it would disrupt an operation that started in the meantime.</summary>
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
            Fail($"The server did not respond within {options.SilenceMax}.");
    }

    /// <summary>Cancels the move because the current link has closed or is no longer needed.</summary>
    public void Cancel()
    {
        if (_number is { } number)
            effects.Add(new ClientEffect.Disconnect(number));
        _number = null;
        IsConnected = false;
        _giveUpAt = TimeSpan.MaxValue;
    }

    /// <summary>Delays the next move. The delay doubles with each unsuccessful attempt.</summary>
    private void Rest() => _notBefore = clock.Monotonic + _retryBackoff.NextDelay();
}
