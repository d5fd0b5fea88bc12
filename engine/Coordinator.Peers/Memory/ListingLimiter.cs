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
    /// <summary>Even with many groups, several listings can share one round trip to the quorum.</summary>
    private const long MinPages = 4;

    // Serializable listings must not wait behind listings that wait for a quorum.
    private readonly ResponseMemoryBudget _linearizable = new(ShareOf(limits));
    private readonly ResponseMemoryBudget _serializable = new(ShareOf(limits));

    /// <summary>Exempts the queries that locks and watches need, and those whose results have few objects.</summary>
    public static bool AppliesTo(Query query) => query.QueryCase switch
    {
        Query.QueryOneofCase.GetLock or Query.QueryOneofCase.GetSession or Query.QueryOneofCase.GetWait => false,
        Query.QueryOneofCase.GetConfig or Query.QueryOneofCase.GetSummary or Query.QueryOneofCase.InspectSecrets => false,
        Query.QueryOneofCase.CheckAccess or Query.QueryOneofCase.FindAccessToken => false,
        Query.QueryOneofCase.ListQuotas => !query.ListQuotas.Own,
        Query.QueryOneofCase.ListJobs => query.ListJobs.Name.Length == 0,
        _ => true,
    };

    public async Task<QueryResponse> RunAsync(bool isSerializable, Func<Task<QueryResponse>> list, CancellationToken abandoned)
    {
        using ResponseMemoryBudget.Share page = (isSerializable ? _serializable : _linearizable).Open();
        await page.ReserveAsync(Limits.PageBytesMax, abandoned);
        return await list();
    }

    private static long ShareOf(MemoryLimits? limits) =>
        limits is null ? long.MaxValue : Math.Max(MinPages * Limits.PageBytesMax, limits.Heap.ResponseBytes / limits.Account.Groups);
}
