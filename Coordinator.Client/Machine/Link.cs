using Coordinator.Contracts;
using static Coordinator.Client.Machine.MachineClock;

namespace Coordinator.Client.Machine;

/// <summary>
/// The one connection to a silo: which endpoint is next, and whether the silo still lives. Invariant: its number grows with each attempt;
/// at most one is not idle or stopped. (<see cref="LeaderMove"/> may be opening the next one beside it.)
/// </summary>
internal sealed class Link(MachineOptions options, MachineClock clock, EffectList effects, Backoff backoff, SessionList sessions)
{
    // Refusals by one silo before another is tried: an election is usually over by then.
    private const int RefusalsMax = 4;

    private Phase _phase = Phase.Idle;
    private int _number;
    private int _lastNumber;
    private int _nextEndpoint;
    private TimeSpan _notBefore = TimeSpan.MinValue;

    // An address that a silo named as the leader's: tried once, before the others.
    private string? _hint;

    // Links in a row over which nothing was achieved.
    private int _failures;

    // Refusals in a row on this link that were the silo's own trouble.
    private int _refusals;

    private string _trouble = "";

    // What a silo has refused last, when, and how many links had failed by then.
    private (ErrorCode Code, string Text, TimeSpan At, int Failures)? _refusal;

    // Answers that should come soon.
    private int _expected;

    // When the silo was last heard, or first owed an answer.
    private TimeSpan _silentSince;

    // When the last whole frame came, and the last part of one.
    private TimeSpan _frameAt;
    private TimeSpan _partAt;

    private enum Phase
    {
        /// <summary>Not connected; the next attempt is due at <see cref="_notBefore"/>.</summary>
        Idle,

        Connecting,

        /// <summary>Connected; the silo's Welcome is awaited.</summary>
        Greeting,
        Ready,
        Stopped,
    }

    public string Endpoint { get; private set; } = "";

    /// <summary>A silo has named that address, and not this client's user: from here it may be another cluster's.</summary>
    public bool IsHinted { get; private set; }

    /// <summary>What went wrong last, for whoever is told that no answer came. What a silo says tells more than that another one is away.</summary>
    public string Trouble => IsRefusalRecent ? _refusal!.Value.Text
        : _trouble.Length == 0 && _phase is Phase.Connecting or Phase.Greeting ? $"{Endpoint}: It has not answered yet."
        : _trouble;

    /// <summary>The code of that, if a silo has said it; null: none answers.</summary>
    public ErrorCode? Refusal => IsRefusalRecent ? _refusal!.Value.Code : null;

    /// <summary>Links in a row that were left since no quorum was reached over them.</summary>
    public int CutOffs { get; set; }

    /// <summary>
    /// It may be why a request that is given up now got no answer, whatever others were answered meanwhile; and since then not all endpoints
    /// have been tried in vain.
    /// </summary>
    private bool IsRefusalRecent => _refusal is { } refusal && clock.Monotonic - refusal.At <= options.RequestTimeout
        && _failures - refusal.Failures <= options.Endpoints.Count;

    public bool IsIdle => _phase == Phase.Idle;

    public bool IsGreeting => _phase == Phase.Greeting;

    public bool IsReady => _phase == Phase.Ready;

    /// <summary>All endpoints have been tried since the last good answer.</summary>
    public bool IsClusterAway => !IsReady && _failures > options.Endpoints.Count;

    /// <summary>When a part of an answer came after the last whole one; otherwise null.</summary>
    public TimeSpan? PartAt => _partAt > _frameAt ? _partAt : null;

    public TimeSpan NextTry => _notBefore;

    public TimeSpan SilenceEnd
    {
        get
        {
            bool isOwed = _phase is Phase.Connecting or Phase.Greeting || (IsReady && _expected > 0);
            return isOwed ? Later(_silentSince + Patience, clock.ListeningEnd) : TimeSpan.MaxValue;
        }
    }

    private TimeSpan Patience =>
        IsReady ? options.QuorumSilenceMax(CutOffs)
        // A session that still lives has no time for long tries.
        : sessions.IsAnyAlive ? options.SilenceMax
        : options.ConnectMax(_failures / options.Endpoints.Count);

    /// <summary>Whether what is heard of link <paramref name="number"/> counts: it is the present one, and not closed.</summary>
    public bool IsPresent(int number) => number == _number && _phase is not (Phase.Idle or Phase.Stopped);

    /// <summary>Tries the next endpoint, unless it is too early.</summary>
    public void Connect()
    {
        if (clock.Monotonic < _notBefore)
            return;
        _number = NewNumber();
        _phase = Phase.Connecting;
        IsHinted = _hint is not null;
        Endpoint = _hint ?? options.Endpoints[_nextEndpoint % options.Endpoints.Count];
        _hint = null;
        _silentSince = clock.Monotonic;
        effects.Add(new ClientEffect.Connect(_number, Endpoint));
    }

    /// <summary>Of a connection that is to be opened.</summary>
    public int NewNumber() => ++_lastNumber;

    /// <summary>Goes on over connection <paramref name="number"/>, which is open, in place of the present one.</summary>
    public void MoveTo(int number, string endpoint)
    {
        effects.Add(new ClientEffect.Move(number));
        (_number, Endpoint, IsHinted) = (number, endpoint, true);
        _phase = Phase.Connecting;
        Greet(number);
    }

    /// <summary>The WebSocket of link <paramref name="number"/> is open.</summary>
    public void Greet(int number)
    {
        if (number != _number || _phase != Phase.Connecting)
            return;
        _phase = Phase.Greeting;
        _silentSince = clock.Monotonic;
        Send(new ClientFrame
        {
            Hello = new Hello { ProtocolVersion = Limits.ProtocolVersion, ClientName = options.ClientName },
        });
    }

    /// <summary>The silo's Welcome is good.</summary>
    public void Begin(string siloId)
    {
        _phase = Phase.Ready;
        _refusals = 0;
        _expected = 0;
        effects.Log(new ClientEvent.Connected(Endpoint, siloId));
    }

    public void Send(ClientFrame frame) => effects.Add(new ClientEffect.Send(_number, frame));

    /// <summary>An answer should come soon.</summary>
    public void Expect()
    {
        if (_expected++ == 0)
            _silentSince = clock.Monotonic;
    }

    public void Unexpect() => _expected = Math.Max(0, _expected - 1);

    /// <summary>A frame came in on link <paramref name="number"/>.</summary>
    /// <returns>Whether it counts.</returns>
    public bool Hear(int number)
    {
        if (number != _number || _phase is not (Phase.Greeting or Phase.Ready))
            return false;
        _silentSince = _frameAt = clock.Monotonic;
        return true;
    }

    /// <summary>Link <paramref name="number"/> has been silent since then, and not for longer.</summary>
    public void HearPart(int number, TimeSpan since)
    {
        if (number == _number && _silentSince < since)
            _silentSince = _partAt = since;
    }

    /// <returns>Why the silo is to be left; null: it is well.</returns>
    public string? FindSilence()
    {
        if (clock.Monotonic < SilenceEnd)
            return null;
        // A connection that is dead is found by its pings: this silo lives, and gets no answer itself.
        string reason = $"It was silent for {Patience}.";
        if (IsReady)
            CutOff(reason);
        return reason;
    }

    /// <summary>The silo lives, and reaches no quorum.</summary>
    public void CutOff(string reason)
    {
        CutOffs++;
        NoteRefusal(ErrorCode.NoQuorum, reason);
    }

    /// <summary>The silo answered to the purpose: the address is good.</summary>
    public void OnGoodAnswer()
    {
        if (_refusal is { } refusal)
            _refusal = refusal with { Failures = 0 };
        _failures = 0;
        _refusals = 0;
    }

    /// <summary>A refusal that says nothing about the request: remembered, and perhaps another silo does better.</summary>
    /// <returns>Why the silo is to be left; null: it isn't.</returns>
    public string? OnRefusal(ErrorCode code, string message, string leaderHint)
    {
        NoteRefusal(code, message);
        if (code == ErrorCode.NotLeader && ClientEndpoint.Hinted(leaderHint, Endpoint) is { } leader && leader != Endpoint.TrimEnd('/'))
        {
            _hint = leader;
            return $"The leader is at {leader}.";
        }
        return ErrorRules.IsOfTheSilo(code) && options.Endpoints.Count > 1 && ++_refusals >= RefusalsMax
            ? $"{code}, {RefusalsMax} times."
            : null;
    }

    private void NoteRefusal(ErrorCode code, string message) =>
        _refusal = (code, $"{Endpoint}: {code}. {message}".TrimEnd(), clock.Monotonic, _failures);

    public void Disconnect() => effects.Add(new ClientEffect.Disconnect(_number));

    /// <summary>It could not be opened, or is gone.</summary>
    public void End(string reason)
    {
        _trouble = $"{Endpoint}: {reason}";
        effects.Log(new ClientEvent.NotConnected(Endpoint, reason, _failures > options.Endpoints.Count));
        _phase = Phase.Idle;
        _failures++;
        _nextEndpoint++;
        _notBefore = clock.Monotonic + backoff.BeforeReconnect(_failures, options.Endpoints.Count);
    }

    /// <summary>For good: nothing more is sent.</summary>
    public void Stop() => _phase = Phase.Stopped;
}
