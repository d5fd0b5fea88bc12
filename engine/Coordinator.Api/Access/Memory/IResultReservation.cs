namespace Coordinator.Api.Access.Memory;

/// <summary>The memory for one result at a time. Disposal returns the memory, and the object can be reused.</summary>
internal interface IResultReservation : IDisposable
{
    /// <summary>Reserves the memory for a result of the given size, unless that requires waiting.</summary>
    bool TryReserve(int bytes);

    /// <summary>Returns the current reservation, and then waits for room for a result of the given size.</summary>
    Task ReserveAsync(int bytes, CancellationToken abandoned);
}
