using Orleans.Runtime;

namespace Coordinator.Client.Orleans;

/// <summary>A silo service that can end an activation of a fenced grain while it waits for its lock.</summary>
internal interface IActivationSupervisor
{
    /// <summary>Observes a request for an activation's lock.</summary>
    /// <returns>A task that completes, without a failure, at the latest when the request has completed.</returns>
    Task SuperviseAsync(IGrainContext activation, string lockName, Task acquisition);
}
