using Coordinator.Contracts;

namespace Coordinator.Hosting;

/// <summary>Options for the Coordinator readiness and liveness checks.</summary>
public sealed class CoordinatorHealthOptions
{
    /// <summary>
    /// Gets or sets the service key of the client, if it was registered as a keyed service. The default is
    /// <see langword="null"/>, which uses the default client.
    /// </summary>
    public string? ClientKey { get; set; }

    /// <summary>
    /// Gets or sets the configuration key that the checks read to probe the cluster. The default is <c>health</c>.
    /// </summary>
    /// <remarks>
    /// The key does not have to exist, and an authenticated client needs no permission for it. In a cluster with
    /// several groups, the key's namespace selects the group to probe.
    /// </remarks>
    public string Key { get; set; } = "health";

    /// <summary>Gets or sets the time that the readiness check waits for the cluster to respond.</summary>
    /// <value>A positive time of at most 10 minutes. The default is 5 seconds.</value>
    public TimeSpan Timeout { get; set; } = TimeSpan.FromSeconds(5);

    internal void Check()
    {
        if (ResourceName.Problem(Key) is { } problem)
            throw new ArgumentException($"{nameof(Key)}: {problem}");
        if (Timeout <= TimeSpan.Zero || Timeout > TimeSpan.FromMinutes(10))
        {
            throw new ArgumentOutOfRangeException(
                nameof(Timeout), DurationFormat.Of(Timeout), $"{nameof(Timeout)} must be greater than 0 and at most 10 minutes.");
        }
    }
}
