namespace Coordinator.Client.Machine;

/// <summary>
/// The cached locks that the session still holds after their handles were released. Invariant: their number is bounded.
/// The bound shrinks when the cluster has no capacity for more grants and recovers over time.
/// </summary>
internal sealed class UnusedHoldings(MachineClock clock)
{
    private const int CountMax = 256;

    // After a rejection, the bound grows by one for each such interval without another rejection.
    private static readonly TimeSpan RoomGrowsAfter = TimeSpan.FromSeconds(10);

    // Ordered from least to most recently released.
    private readonly LinkedList<Holding> _holdings = new();
    private int _maxThen = CountMax;

    /// <summary>
    /// The time at which locks were last released to free capacity, or <see cref="TimeSpan.MinValue"/> if that never
    /// happened.
    /// </summary>
    public TimeSpan RoomMadeAt { get; private set; } = TimeSpan.MinValue;

    public bool HasRoom => Max > 0;

    /// <summary>The oldest cached lock if the cache exceeds its bound, or <see langword="null"/> otherwise.</summary>
    public Holding? Surplus => _holdings.Count > Max ? _holdings.First!.Value : null;

    private int Max => RoomMadeAt == TimeSpan.MinValue
        ? CountMax
        : (int)Math.Min(CountMax, _maxThen + (clock.Monotonic - RoomMadeAt) / RoomGrowsAfter);

    public void Add(Holding holding) => holding.Unused = _holdings.AddLast(holding);

    /// <summary>Removes a lock that is in use again or has ended.</summary>
    public void Remove(Holding holding)
    {
        if (holding.Unused is not { } place)
            return;
        _holdings.Remove(place);
        holding.Unused = null;
    }

    /// <summary>Temporarily lowers the bound.</summary>
    /// <returns>All cached locks, which the caller must release.</returns>
    public Holding[] MakeRoom()
    {
        if (_holdings.Count == 0)
            return [];
        _maxThen = _holdings.Count / 2;
        RoomMadeAt = clock.Monotonic;
        return [.. _holdings];
    }
}
