using System.Threading.RateLimiting;
using Coordinator.Api.Access;
using Coordinator.Api.Access.Memory;
using Coordinator.Contracts;
using Coordinator.Peers.Memory;
using Coordinator.Silo.Http;

namespace Coordinator.Api.Http.Requests;

/// <summary>
/// Charges request bodies to the memory budget until their responses are complete. Large bodies wait for their turn
/// unread, because writes wait for snapshots with their bodies in memory.
/// </summary>
/// <remarks>The bodies of locks, releases and keep-alives are small enough to need no room.</remarks>
internal static class RequestBodyAdmission
{
    /// <summary>The size of the largest body that is read without waiting for a turn.</summary>
    public const int MediumBodyBytes = 64 * 1024;

    /// <summary>Parsing runs on the thread pool, where pings and keep-alives wait behind it.</summary>
    private const long BytesPerProcessor = 4 * 1024 * 1024;

    private static readonly int MaxBytes = (int)Math.Clamp(
        Math.Min(MemoryBudget.OfProcess.Heap.LargeBodyBytes, Environment.ProcessorCount * BytesPerProcessor), 2 * Limits.RequestBytesMax, int.MaxValue);

    // The limiter counts KiB. The budget limits its queue.
    private static readonly ConcurrencyLimiter Turns = new(new ConcurrencyLimiterOptions
    {
        PermitLimit = MaxBytes / 1024,
        QueueLimit = int.MaxValue,
        QueueProcessingOrder = QueueProcessingOrder.OldestFirst,
    });

    /// <summary>Completes when a body of up to the given size can be read.</summary>
    /// <exception cref="BadHttpRequestException">The budget has no room. The status code is 503.</exception>
    public static async ValueTask AdmitAsync(HttpContext context, long size)
    {
        if (size <= MemoryBudget.SmallRequestBytes)
            return;

        // Later HTTP versions share one flow control window among requests. Unread bodies would fill that window and
        // block the requests that have a turn.
        bool waits = size > MediumBodyBytes && (HttpProtocol.IsHttp11(context.Request.Protocol) || HttpProtocol.IsHttp10(context.Request.Protocol));
        HttpInterfaceOptions options = ClientApiServiceResolver.OptionsOf(context);
        if (!options.Memory.TryChargeRequest(size, waits ? MemoryCosts.OfUnreadBody(options, size) : MemoryCosts.OfRequest(size), out MemoryCharge charge))
            throw new BadHttpRequestException(options.Memory.DescribeBusy(), StatusCodes.Status503ServiceUnavailable);

        context.Response.RegisterForDispose(charge);
        if (waits)
            context.Response.RegisterForDispose(await Turns.AcquireAsync((int)(Math.Min(size, MaxBytes) / 1024), context.RequestAborted));
    }
}
