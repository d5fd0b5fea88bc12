using System.Threading.RateLimiting;
using Coordinator.Contracts;

namespace Coordinator.Server.Http;

/// <summary>
/// Limits the memory of all large request bodies in this process. Writes wait for snapshots with their bodies in
/// memory, so many concurrent writers could otherwise exhaust a small heap and stop the peers.
/// </summary>
/// <remarks>Small bodies need no reservation, so locks and keep-alives never wait behind large writes.</remarks>
internal static class RequestBodyBudget
{
    /// <summary>The size of the largest body that needs no reservation.</summary>
    public const int SmallBodyBytes = 64 * 1024;

    private const int HeapParts = 48;

    private static readonly int MaxBytes =
        (int)Math.Clamp(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / HeapParts, 2 * Limits.RequestBytesMax, int.MaxValue);

    // The limiter counts KiB, so that its queue holds a request of every connection.
    private static readonly ConcurrencyLimiter Limiter = new(new ConcurrencyLimiterOptions
    {
        PermitLimit = MaxBytes / 1024,
        QueueLimit = int.MaxValue,
        QueueProcessingOrder = QueueProcessingOrder.OldestFirst,
    });

    /// <summary>Waits for room for a body, and keeps that room until the response is complete.</summary>
    public static async Task ReserveAsync(HttpContext context, long bytes)
    {
        // Later HTTP versions share one flow control window among requests. Unread bodies would fill that window and
        // block the requests that have a reservation.
        if (HttpProtocol.IsHttp11(context.Request.Protocol) || HttpProtocol.IsHttp10(context.Request.Protocol))
            context.Response.RegisterForDispose(await Limiter.AcquireAsync((int)(Math.Min(bytes, MaxBytes) / 1024), context.RequestAborted));
    }
}
