using Coordinator.Api.Access.Memory;
using Coordinator.Peers.Memory;
using Coordinator.Transport.Framing;
using Coordinator.Transport.Threads;

namespace Coordinator.Api.Wire;

/// <summary>The memory for a query result or a watch's page, in its connection and in the process.</summary>
/// <remarks>A result that fits into one frame is serialized at once, so the process does not count it.</remarks>
[RunsOnDedicatedThreads]
internal sealed class WireResultReservation(ResponseMemoryBudget connection, ResponseMemoryBudget process) : IResultReservation
{
    private readonly ResponseMemoryBudget.Share _inConnection = connection.Open();
    private ResponseMemoryBudget.Share? _inProcess;

    public bool TryReserve(int bytes) => bytes <= WireSendQueue.MaxSmallBytes
        || (_inConnection.TryReserve(bytes) && (bytes <= FrameLimits.FrameBytesMax || (_inProcess ??= process.Open()).TryReserve(bytes)));

    /// <summary>Waits for the connection first, so that a slow client does not block the other clients.</summary>
    public async Task ReserveAsync(int bytes, CancellationToken abandoned)
    {
        _inProcess?.Dispose();
        await _inConnection.ReserveAsync(bytes, abandoned);
        if (bytes > FrameLimits.FrameBytesMax)
            await (_inProcess ??= process.Open()).ReserveAsync(bytes, abandoned);
    }

    /// <summary>Passes the reservation in the process's budget to the caller, who must dispose it.</summary>
    public ResponseMemoryBudget.Share? Detach() => Interlocked.Exchange(ref _inProcess, null);

    public void Dispose()
    {
        _inConnection.Dispose();
        _inProcess?.Dispose();
    }
}
