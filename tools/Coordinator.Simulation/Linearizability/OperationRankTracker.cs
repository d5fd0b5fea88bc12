namespace Coordinator.Simulation.Linearizability;

/// <summary>
/// Orders operations by rank (the revision or token in their results), and tracks the lowest rank that the search has
/// not placed yet. <c>next</c> always points to the lowest-ranked operation that has not been placed.
/// </summary>
internal sealed class OperationRankTracker
{
    private readonly Int128?[] ranks;
    private readonly int[] byRank;
    private readonly int[] placeOf;
    private readonly bool[] contains;
    private int next;

    /// <summary>
    /// Creates the order. <paramref name="ranks"/> contains each operation's rank, or <see langword="null"/> if it has
    /// none.
    /// </summary>
    public OperationRankTracker(Int128?[] ranks)
    {
        this.ranks = ranks;
        byRank = Enumerable.Range(0, ranks.Length).Where(i => ranks[i] is not null).OrderBy(i => ranks[i]).ToArray();
        placeOf = new int[ranks.Length];
        for (int place = 0; place < byRank.Length; place++)
            placeOf[byRank[place]] = place;
        contains = new bool[byRank.Length];
    }

    /// <summary>The lowest rank among the remaining operations.</summary>
    public Int128 Lowest => next < byRank.Length ? ranks[byRank[next]]!.Value : Int128.MaxValue;

    public bool IsNext(int operation) => ranks[operation] is not { } rank || rank <= Lowest;

    public void Add(int operation)
    {
        if (ranks[operation] is null)
            return;
        contains[placeOf[operation]] = true;
        while (next < byRank.Length && contains[next])
            next++;
    }

    public void Remove(int operation)
    {
        if (ranks[operation] is null)
            return;
        contains[placeOf[operation]] = false;
        next = Math.Min(next, placeOf[operation]);
    }
}
