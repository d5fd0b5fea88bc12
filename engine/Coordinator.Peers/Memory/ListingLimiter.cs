using Coordinator.Contracts;
using Coordinator.Replica.Memory;
using Coordinator.Transport.Threads;

namespace Coordinator.Peers.Memory;

/// <summary>
/// Limits how many listings a peer has open. The peer builds the pages of all its open queries in one turn, before any
/// caller can charge or discard a page. This type is thread-safe.
/// </summary>
[RunsOnDedicatedThreads]
internal sealed class ListingLimiter(MemoryLimits? limits)
{
    private readonly ResponseMemoryBudget _pages = new(limits is null ? long.MaxValue : limits.Heap.ResponseBytes / limits.Account.Groups);

    /// <summary>Exempts the queries whose results are small, or share their value with the state.</summary>
    public static bool AppliesTo(Query query) => query.QueryCase switch
    {
        Query.QueryOneofCase.GetConfig or Query.QueryOneofCase.GetSession or Query.QueryOneofCase.GetWait or Query.QueryOneofCase.GetSummary => false,
        Query.QueryOneofCase.CheckAccess or Query.QueryOneofCase.FindAccessToken or Query.QueryOneofCase.InspectSecrets => false,
        Query.QueryOneofCase.GetLock => query.GetLock.Kind == HoldingKind.Semaphore,
        _ => true,
    };

    public async Task<QueryResponse> RunAsync(Func<Task<QueryResponse>> list, CancellationToken abandoned)
    {
        using ResponseMemoryBudget.Share page = _pages.Open();
        await page.ReserveAsync(Limits.PageBytesMax, abandoned);
        return await list();
    }
}
