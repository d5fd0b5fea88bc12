using System.Net;

namespace Coordinator.Silo.Hosting;

/// <summary>The options of the cluster host. This silo is always one of <see cref="Silos"/>.</summary>
internal sealed record ClusterOptions
{
    public required string Name { get; init; }

    /// <summary>The cluster secret, which must be the same on all silos.</summary>
    public required ClusterSecret Secret { get; init; }

    /// <summary>The file that contains the secret, or null if the secret was specified directly.</summary>
    public string? SecretPath { get; init; }

    /// <summary>
    /// An old or new secret that other silos may use during rotation. Empty if no second secret is accepted.
    /// </summary>
    public ClusterSecret AcceptedSecret { get; init; }

    /// <inheritdoc cref="SecretPath"/>
    public string? AcceptedSecretPath { get; init; }

    public required string SiloId { get; init; }

    /// <summary>The endpoint on which this silo listens for other silos.</summary>
    public required IPEndPoint LinkListen { get; init; }

    /// <summary>Whether other silos connect to this silo over TLS.</summary>
    public bool IsLinkSecured => Silos.Any(silo => silo.Id == SiloId && silo.Link.Scheme == Uri.UriSchemeWss);

    /// <summary>
    /// The PEM file of the authority that signs the silos' certificates, or null to use the system trust store.
    /// </summary>
    public string? CertificateAuthority { get; init; }

    /// <summary>All silos of the cluster, including this silo.</summary>
    public required IReadOnlyList<ClusterSilo> Silos { get; init; }

    /// <summary>The delay after which lost peers are replaced automatically, or null to never replace them.</summary>
    public TimeSpan? ReplaceLostPeersAfter { get; init; }
}

/// <summary>A configured silo of the cluster.</summary>
/// <param name="Link">The ws or wss address for other silos.</param>
/// <param name="Url">The address for clients.</param>
internal sealed record ClusterSilo(string Id, Uri Link, Uri Url);
