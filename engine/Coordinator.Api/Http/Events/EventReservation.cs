using Coordinator.Api.Access.Memory;
using Coordinator.Peers.Memory;

namespace Coordinator.Api.Http.Events;

/// <summary>The memory for the page that an event stream is sending, and for the buffers that sending needs.</summary>
internal sealed class EventReservation(ResponseMemoryBudget budget) : IResultReservation
{
    private const int SmallPageBytes = 1024;

    /// <summary>The limit of a stream's <see cref="ServerSentEventBuffer"/> and the web server's buffer.</summary>
    private const int MaxBufferBytes = 192 * 1024;

    private const int BufferedCopies = 4;

    private readonly ResponseMemoryBudget.Share _share = budget.Open();

    public bool TryReserve(int bytes) => bytes <= SmallPageBytes || _share.TryReserve(CostOf(bytes));

    public Task ReserveAsync(int bytes, CancellationToken abandoned) => _share.ReserveAsync(CostOf(bytes), abandoned);

    public void Dispose() => _share.Dispose();

    private static int CostOf(int bytes) => bytes + Math.Min(MaxBufferBytes, BufferedCopies * bytes);
}
