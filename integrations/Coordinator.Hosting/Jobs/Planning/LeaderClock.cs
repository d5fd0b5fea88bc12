using Coordinator.Contracts;

namespace Coordinator.Hosting.Planning;

/// <summary>
/// How the clock of the cluster's leader, which lets no run begin too early, differs from this instance's. Nobody tells it outright: a refusal
/// shows that the leader's is behind, and a run that begins, that it is not further behind. One that is ahead is not followed: no run begins
/// before its time by either clock. What was learned is forgotten after a while, as clocks are set, and other silos come to lead. Thread-safe.
/// </summary>
internal sealed class LeaderClock
{
    private static readonly TimeSpan Memory = TimeSpan.FromDays(2);

    private readonly Lock _gate = new();
    private readonly ExponentialBackoff _step = new(TimeSpan.FromMilliseconds(100), TimeSpan.FromSeconds(2));
    private TimeSpan _ahead;
    private DateTimeOffset _learnedAt = DateTimeOffset.MinValue;

    /// <summary>The leader's time when this instance's is <paramref name="own"/>.</summary>
    public DateTimeOffset Of(DateTimeOffset own) => own - AheadAt(own);

    /// <summary>This instance's time when the leader's is <paramref name="leaders"/>.</summary>
    /// <param name="own">Its time now.</param>
    public DateTimeOffset OwnAt(DateTimeOffset leaders, DateTimeOffset own) =>
        leaders > DateTimeOffset.MaxValue - TimeSpan.FromDays(2) ? leaders : leaders + AheadAt(own);

    /// <summary>What was due then was not due yet by the leader's clock. The next look is a little later, each time by more.</summary>
    public void NotDueYet(DateTimeOffset due, DateTimeOffset own)
    {
        lock (_gate)
        {
            _ahead = own - due + _step.NextDelay();
            _learnedAt = own;
        }
    }

    /// <summary>By the leader's clock it was that late, or later, when this instance's showed <paramref name="own"/>.</summary>
    public void Seen(DateTimeOffset leaders, DateTimeOffset own)
    {
        lock (_gate)
        {
            _step.Reset();
            TimeSpan ahead = own > leaders ? own - leaders : TimeSpan.Zero;
            if (ahead <= Ahead(own))
                (_ahead, _learnedAt) = (ahead, own);
        }
    }

    private TimeSpan AheadAt(DateTimeOffset own)
    {
        lock (_gate)
            return Ahead(own);
    }

    private TimeSpan Ahead(DateTimeOffset own) => (own - _learnedAt).Duration() <= Memory ? _ahead : TimeSpan.Zero;
}
