using Coordinator.Client.Connection;
using Coordinator.Client.Machine;

namespace Coordinator.Client;

/// <summary>Represents the permits that were acquired from a semaphore.</summary>
/// <remarks>
/// Other clients can hold permits at the same time, so a protected resource compares tokens with
/// <see cref="HoldingHandle.Floor"/>. The floor excludes a former holder only after all earlier holders have also left.
/// </remarks>
public class SemaphoreHandle : HoldingHandle
{
    internal SemaphoreHandle(ClientRuntime runtime, Holding holding) : base(runtime, holding)
    {
    }

    /// <summary>Initializes a new instance of the <see cref="SemaphoreHandle"/> class for mocking.</summary>
    protected SemaphoreHandle()
    {
    }

    /// <summary>Gets the number of permits that are held. All of them are released together.</summary>
    public virtual int Permits => Holding.Request.Permits;
}
