using Coordinator.Client;

namespace Coordinator.Providers.Orleans;

/// <summary>
/// Options that specify where an Orleans provider stores its data and how it connects to Coordinator. Use the same
/// options on all silos and clients of an application.
/// </summary>
public sealed class CoordinatorProviderOptions
{
    /// <summary>Gets or sets the prefix of the provider's keys.</summary>
    /// <value>At most 128 bytes of UTF-8. The default is <c>orleans</c>.</value>
    /// <remarks>
    /// In a cluster with several groups, the part before the first <c>/</c> determines the group that stores the keys.
    /// </remarks>
    public string KeyPrefix { get; set; } = "orleans";

    /// <summary>
    /// Gets or sets the service key of a registered <see cref="CoordinatorClient"/>, to store the data in another
    /// cluster. The default is <see langword="null"/>, which uses the client that all providers share.
    /// </summary>
    public string? ServiceKey { get; set; }

    /// <summary>
    /// Gets the options of the shared client, such as its endpoints, token and certificate authority.
    /// </summary>
    /// <remarks>
    /// Set the options on one provider. If several providers set the same option, the values must match.
    /// </remarks>
    public CoordinatorClientOptions Client { get; } = new();
}
