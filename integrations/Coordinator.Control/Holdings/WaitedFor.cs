using Coordinator.Client;

namespace Coordinator.Control;

/// <summary>The names that each session waits for, limited to those that the caller is allowed to see.</summary>
internal sealed class WaitedFor
{
    // Session ids are unique only within a group.
    private readonly ILookup<(int Group, long SessionId), HoldingDescription> _waits;

    private WaitedFor(ILookup<(int Group, long SessionId), HoldingDescription> waits, bool isAll)
    {
        _waits = waits;
        IsAll = isAll;
    }

    /// <summary>False if there may be more waits that the caller is not allowed to see.</summary>
    public bool IsAll { get; }

    /// <summary>Reads the waits.</summary>
    /// <param name="prefixes">
    /// The prefixes for which the caller has permissions, wider prefixes first. An empty string stands for all names.
    /// </param>
    public static async Task<WaitedFor> ReadAsync(CoordinatorClient client, IReadOnlyList<string> prefixes, CancellationToken cancelled)
    {
        List<((int Group, long SessionId) Session, HoldingDescription Holding)> waits = [];
        bool isAll = true;
        foreach (CoordinatorHoldings holdings in HoldingCommands.KindsOf(client, null))
        {
            List<string> read = [];
            foreach (string prefix in prefixes)
            {
                if (read.Exists(wider => prefix.StartsWith(wider, StringComparison.Ordinal)))
                    continue;
                try
                {
                    await foreach (HoldingDescription holding in holdings.ListWaitedForAsync(prefix, cancelled))
                    {
                        int group = await client.Cluster.GroupOfAsync(holding.Name, cancelled);
                        foreach (WaiterDescription waiter in holding.Waiters)
                            waits.Add(((group, waiter.SessionId), holding));
                    }
                    read.Add(prefix);
                }
                catch (CoordinatorException e) when (VisibleHoldings.IsHidden(e))
                {
                    // The permission may cover only other kinds or configuration keys. IsAll reports that the result is
                    // incomplete.
                }
            }
            isAll &= read.Contains("");
        }
        return new WaitedFor(waits.ToLookup(wait => wait.Session, wait => wait.Holding), isAll);
    }

    public IEnumerable<HoldingDescription> By(int group, long sessionId) => _waits[(group, sessionId)];
}
