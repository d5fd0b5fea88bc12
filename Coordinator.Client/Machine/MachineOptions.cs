using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>What the machine is told before it starts. Valid: whoever makes one has checked it.</summary>
internal sealed record MachineOptions
{
    public required IReadOnlyList<string> Endpoints { get; init; }
    public required TimeSpan SessionTtl { get; init; }
    public required TimeSpan RequestTimeout { get; init; }
    public double DriftMarginRatio { get; init; } = 0.01;
    public TimeSpan DriftMargin { get; init; } = TimeSpan.FromMilliseconds(20);
    public string ClientName { get; init; } = "";
    public int OpenRequestsMax { get; init; } = 1024;

    /// <summary>That all of this machine's requests are for.</summary>
    public int Group { get; init; }

    /// <summary>How many the cluster has; 0: the first Welcome tells.</summary>
    public int Groups { get; init; }

    /// <summary>One session for all of the client's life: once it is lost, whatever needs it is refused.</summary>
    public bool IsSingleSession { get; init; }

    /// <summary>A busy client goes to the leader's silo.</summary>
    public bool FollowsLeader { get; init; }

    /// <summary>Delivered items of one stream that may wait for their consumer; more, and the watch is put off.</summary>
    public int StreamItemsMax { get; init; } = 4096;

    /// <inheritdoc cref="StreamItemsMax"/>
    public long StreamBytesMax { get; init; } = 4 * 1024 * 1024;

    /// <summary>Of the jitter.</summary>
    public required int Seed { get; init; }

    /// <summary>
    /// 16 bytes that no other client ever gets: two that shared a nonce would share a session, and its holdings.
    /// </summary>
    public required Func<byte[]> NextNonce { get; init; }

    /// <summary>A connection from which nothing came for this long, though something was due, is taken for dead.</summary>
    public TimeSpan SilenceMax => Min(SessionTtl / 4, Min(RequestTimeout / 2, TimeSpan.FromSeconds(5)));

    /// <summary>
    /// How long a try to connect may take. A dead silo must not cost the session; but a slow line or a busy silo may need longer,
    /// which shows when all have been tried in vain.
    /// </summary>
    /// <param name="rounds">How often all endpoints have been tried since the last good answer.</param>
    public TimeSpan ConnectMax(int rounds) =>
        Max(SilenceMax, ExponentialBackoff.GetDelay(SilenceMax, TimeSpan.FromSeconds(5), Math.Min(rounds, 10)));

    /// <summary>How often a quorum is asked for where nothing but a silo's own state is shown.</summary>
    public static readonly TimeSpan QuorumAskedEvery = TimeSpan.FromSeconds(15);

    /// <summary>
    /// How long a silo may go on without a quorum's answer. The first round has to be over while a session lives; if no silo has a
    /// quorum, to go from one to the next helps nobody, and costs them connections.
    /// </summary>
    /// <param name="cutOffs">How many silos have been left for that since a quorum was heard of.</param>
    public TimeSpan QuorumSilenceMax(int cutOffs)
    {
        // One address may stand for several silos.
        int rounds = cutOffs / Math.Max(Endpoints.Count, 3);
        return ExponentialBackoff.GetDelay(SilenceMax, TimeSpan.FromSeconds(15), Math.Min(rounds, 10));
    }

    /// <summary>A tick that comes later than this after it was due shows that the client itself stood still.</summary>
    public TimeSpan LateMax => SilenceMax / 4;

    /// <summary>A silo that is not heard of at a wait's end gets this long before the client ends the wait itself.</summary>
    public TimeSpan WaitGrace => Min(SilenceMax, TimeSpan.FromMilliseconds(500));

    /// <summary>How long the cluster has to answer whoever doesn't wait, or whose wait is over.</summary>
    public TimeSpan LastAnswerMax => Min(RequestTimeout, Max(RequestTimeout / 5, TimeSpan.FromSeconds(2)));

    /// <summary>Pauses between attempts grow up to this: short enough for several within a session's life.</summary>
    public TimeSpan BackoffMax => Min(SessionTtl / 6, TimeSpan.FromSeconds(2));

    /// <summary>Less than that is no jump to the shortest life.</summary>
    public static readonly TimeSpan WallJumpMin = TimeSpan.FromMilliseconds(1);

    /// <summary>How often the wall clock is looked at while a session lives: a sleep shows only there.</summary>
    public TimeSpan WallCheckInterval =>
        Min(Max(SessionTtl / 20, TimeSpan.FromMilliseconds(25)), TimeSpan.FromMilliseconds(500));

    /// <summary>
    /// How long the cluster has to say what still lives, when only the wall clock says that its time is over.
    /// </summary>
    public TimeSpan AnswerMax => Min(SessionTtl / 4, TimeSpan.FromSeconds(1));

    /// <summary>Of what was asked for by a request sent then.</summary>
    public SessionLifetime LifetimeFrom(ClientInstant sent, TimeSpan validity) => new(sent, validity, AnswerMax);

    /// <summary>A wait of so long may be one for ever.</summary>
    public TimeSpan LongWait { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>How long a client that is disposed goes on telling the cluster so.</summary>
    public TimeSpan ShutdownMax => Min(RequestTimeout, TimeSpan.FromSeconds(2));

    /// <summary>How often readers who stand back for a writer of another client look whether he still waits.</summary>
    public static readonly TimeSpan LookInterval = TimeSpan.FromSeconds(1);

    public TimeSpan Validity(TimeSpan ttl) => ttl - ttl * DriftMarginRatio - DriftMargin;

    /// <summary>As <see cref="Validity"/>, of a hold, which may be shorter than the margin.</summary>
    public TimeSpan HoldValidity(TimeSpan hold) => Max(Validity(hold), TimeSpan.Zero);

    private static TimeSpan Min(TimeSpan a, TimeSpan b) => a < b ? a : b;

    private static TimeSpan Max(TimeSpan a, TimeSpan b) => a > b ? a : b;
}
