using Coordinator.Server.Orleans;

namespace Coordinator.Silo.Orleans;

/// <summary>The options of the Orleans host.</summary>
internal sealed record OrleansOptions : OrleansHostOptions
{
    /// <summary>The client URL that other silos publish for this silo, or null to use the listen address.</summary>
    public Uri? Url { get; init; }

    /// <summary>The TLS mode for connections with other silos and Orleans clients.</summary>
    public OrleansTlsMode Tls { get; init; }

    /// <summary>
    /// The PEM file of the authority that signs the certificates of silos and Orleans clients, or null if there is
    /// none.
    /// </summary>
    public string? CertificateAuthority { get; init; }

    /// <summary>
    /// The certificate of a silo or Orleans client must match one of these names. If empty, any name is accepted.
    /// </summary>
    public IReadOnlyList<string> CertificateNames { get; init; } = [];

    /// <summary>
    /// The number of additional private PostgreSQL servers on this machine, one per peer, or 0 for none.
    /// </summary>
    public required int PrivateDatabases { get; init; }
}
