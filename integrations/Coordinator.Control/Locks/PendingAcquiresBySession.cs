using Coordinator.Client;

namespace Coordinator.Control;

/// <summary>
/// The locks and other resources that each session waits for, limited to those that the caller is allowed to see.
/// </summary>
internal sealed class PendingAcquiresBySession
{
    // Session ids are unique only within a group.
    private readonly ILookup<(int Group, long SessionId), HoldingDescription> _waits;

    private PendingAcquiresBySession(ILookup<(int Group, long SessionId), HoldingDescription> waits, bool isAll)
    {
        _waits = waits;
        IsAll = isAll;
    }

    /// <summary>
    /// Whether the list is complete. False if sessions may also wait for resources that the caller is not allowed to
    /// see.
    /// </summary>
    public bool IsAll { get; }

    /// <summary>Reads which resources the sessions wait for.</summary>
    /// <param name="prefixes">
    /// The name prefixes for which the caller has permissions. A prefix such as "a/" must come before longer prefixes
    /// such as "a/b/". An empty string stands for all names.
    /// </param>
    public static async Task<PendingAcquiresBySession> ReadAsync(CoordinatorClient client, IReadOnlyList<string> prefixes, CancellationToken cancelled)
    {
        List<((int Group, long SessionId) Session, HoldingDescription Holding)> waits = [];
        bool isAll = true;
        foreach (CoordinatorHoldings holdings in LockInspectionCommands.KindsOf(client, null))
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
                catch (CoordinatorException e) when (PermissionFilteredLockReader.IsHidden(e))
                {
                    // Skip this prefix, because the caller's permission may cover only configuration keys or other
                    // kinds of resource. IsAll then reports that the result is incomplete.
                }
            }
            isAll &= read.Contains("");
        }
        return new PendingAcquiresBySession(waits.ToLookup(wait => wait.Session, wait => wait.Holding), isAll);
    }

    public IEnumerable<HoldingDescription> By(int group, long sessionId) => _waits[(group, sessionId)];
}
