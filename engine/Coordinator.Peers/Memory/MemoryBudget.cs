using Coordinator.Replica.Memory;

namespace Coordinator.Peers.Memory;

/// <summary>
/// The memory budget of a process. The replicated state of all groups, connections, watches and requests in progress
/// draw on it. This type is thread-safe and takes no lock.
/// </summary>
/// <remarks>
/// The state is charged without a check, because a peer must apply every committed entry. The leader checks it before
/// proposing (<see cref="MemoryLimitChecker"/>). Requests in progress have their own share, so a burst only makes
/// other requests retry, and does not make the state appear full.
/// </remarks>
internal sealed class MemoryBudget(long heapBytes)
{
    /// <summary>The largest request that can use the whole share of requests.</summary>
    public const int SmallRequestBytes = 4096;

    public static readonly MemoryBudget OfProcess = new(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes);

    private long _stateBytes;
    private long _lastingBytes;
    private long _requestBytes;
    private long _responseBytes;

    public HeapShares Heap { get; } = new(heapBytes);

    /// <summary>The memory for large HTTP responses while they are formatted and sent.</summary>
    public ResponseMemoryBudget HttpResponses { get; } = ForResponses(heapBytes);

    /// <summary>The same for watch pages. Stalled watchers and slow downloads must not wait for each other.</summary>
    public ResponseMemoryBudget Events { get; } = ForResponses(heapBytes);

    /// <summary>The single turn of the HTTP responses that contain several pages.</summary>
    public ResponseMemoryBudget HttpListings { get; } = new(1);

    /// <summary>The memory for large results of WebSocket queries until they are serialized.</summary>
    public ResponseMemoryBudget WireResults { get; } = ForResponses(heapBytes);

    /// <summary>The memory for the values that HTTP transactions have read, until they are sent.</summary>
    public ResponseMemoryBudget HttpTransactions { get; } = new(2 * new HeapShares(heapBytes).ResponseBytes);

    /// <summary>The same for .NET clients, which include the providers of Orleans.</summary>
    public ResponseMemoryBudget WireTransactions { get; } = new(2 * new HeapShares(heapBytes).ResponseBytes);

    /// <summary>The charges for the state, and for everything else that lasts longer than a request.</summary>
    public long UsedBytes => Volatile.Read(ref _stateBytes) + Volatile.Read(ref _lastingBytes);

    /// <summary>The use of the budget. New keys, locks and leases are rejected from 100.</summary>
    public long UsedPercent => 100 * UsedBytes / Heap.CeilingOf(MemoryPriority.Data);

    /// <summary>
    /// Whether the process has served the client of an application that hosts Coordinator. The handles of that client
    /// share a heap with the state, now or after a takeover.
    /// </summary>
    public bool ServesApplication { get; set; }

    public long RequestBytes => Volatile.Read(ref _requestBytes);

    /// <summary>Returns the message for a rejected connection, watch or wait.</summary>
    public string DescribeFull(string subject) =>
        $"The {subject} was rejected, because this process has used the memory budget of its {Heap.HeapBytes >> 20} MiB heap. "
        + "Close unused clients and watches, release locks or leases, or add memory.";

    /// <summary>Returns the message for a request that found no room among the requests in progress.</summary>
    public string DescribeBusy() => $"The requests in progress use all the memory that a {Heap.HeapBytes >> 20} MiB heap allows them. Try again shortly.";

    public void ChargeState(long change) => Interlocked.Add(ref _stateBytes, change);

    /// <summary>Charges a connection, watch or wait, if the budget has room for its priority.</summary>
    public bool TryCharge(long bytes, MemoryPriority priority, out MemoryCharge charge)
    {
        long lasting = Interlocked.Add(ref _lastingBytes, bytes);
        charge = new MemoryCharge(this, bytes, isRequest: false);
        return Keep(ref charge, lasting <= Heap.GuaranteeOf(priority) || lasting + Volatile.Read(ref _stateBytes) <= Heap.CeilingOf(priority));
    }

    /// <summary>Charges a request in progress. Large requests leave a quarter of the share to small ones.</summary>
    /// <param name="size">The size of the request as it was sent.</param>
    /// <param name="bytes">The memory that the request needs.</param>
    public bool TryChargeRequest(long size, long bytes, out MemoryCharge charge)
    {
        // Only the earlier charges are compared, so that a request that exceeds a small share can still run alone.
        long before = Interlocked.Add(ref _requestBytes, bytes) - bytes;
        charge = new MemoryCharge(this, bytes, isRequest: true);
        return Keep(ref charge, before < (size <= SmallRequestBytes ? Heap.RequestBytes : Heap.RequestBytes / 4 * 3));
    }

    /// <summary>Charges a request that was already admitted.</summary>
    public MemoryCharge ChargeRequest(long bytes)
    {
        Interlocked.Add(ref _requestBytes, bytes);
        return new MemoryCharge(this, bytes, isRequest: true);
    }

    /// <summary>
    /// Charges the copy of a large response while it is sent. Responses have their own share, because requests keep
    /// their charges while they wait for earlier responses.
    /// </summary>
    public bool TryChargeResponse(long bytes)
    {
        long limit = Heap.ResponseBytes + (bytes <= ResponseMemoryBudget.MaxSmallBytes ? Heap.SmallResponseBytes : 0);
        if (Interlocked.Add(ref _responseBytes, bytes) - bytes < limit)
            return true;

        ReturnResponse(bytes);
        return false;
    }

    public void ReturnResponse(long bytes) => Interlocked.Add(ref _responseBytes, -bytes);

    internal void Return(long bytes, bool isRequest) => Interlocked.Add(ref isRequest ? ref _requestBytes : ref _lastingBytes, -bytes);

    private static ResponseMemoryBudget ForResponses(long heapBytes)
    {
        HeapShares heap = new(heapBytes);
        return new(heap.ResponseBytes, forSmall: new(heap.SmallResponseBytes));
    }

    private static bool Keep(ref MemoryCharge charge, bool fits)
    {
        if (fits)
            return true;

        charge.Dispose();
        charge = default;
        return false;
    }
}

/// <summary>Memory that was taken from a <see cref="MemoryBudget"/>. Dispose it exactly once.</summary>
internal readonly struct MemoryCharge(MemoryBudget? budget, long bytes, bool isRequest) : IDisposable
{
    public void Dispose() => budget?.Return(bytes, isRequest);
}
