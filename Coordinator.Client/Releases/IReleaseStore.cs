using Coordinator.Contracts;

namespace Coordinator.Client.Releases;

/// <summary>
/// The cluster operations that a rollout needs, performed with the permissions of its initiator. It is implemented by a
/// client connection and by a server that handles an HTTP request.
/// </summary>
internal interface IReleaseStore
{
    /// <summary>The display name of the initiator.</summary>
    string Name { get; }

    Task<int> CountGroupsAsync(CancellationToken cancellationToken);

    /// <summary>Reads a key.</summary>
    /// <returns>The entry, or <see langword="null"/> if the key does not exist.</returns>
    Task<ConfigEntry?> GetAsync(string key, CancellationToken cancellationToken);

    Task<IReadOnlyList<ConfigEntry>> ListAsync(string prefix, CancellationToken cancellationToken);

    /// <summary>Executes a transaction.</summary>
    /// <returns>The resulting revision, or <see langword="null"/> if a check failed and nothing was changed.</returns>
    Task<long?> ExecuteAsync(IReadOnlyList<Check> checks, IReadOnlyList<Step> steps, CancellationToken cancellationToken);

    Task<InstanceReports> FindInstancesAsync(FindInstances find, CancellationToken cancellationToken);
}
