using Coordinator.Grains;

namespace Coordinator.Server.Http;

/// <summary>A gateway that needs a request to list the instances, because only the primary knows them.</summary>
internal interface IInstanceDirectory
{
    /// <summary>Returns all instances, or null if the primary instance does not list them in time.</summary>
    Task<IReadOnlyList<SiloStatus>?> ListInstancesAsync();
}
