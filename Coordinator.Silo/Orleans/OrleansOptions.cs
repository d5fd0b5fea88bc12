namespace Coordinator.Silo.Orleans;

/// <summary>The Orleans host's part of the options.</summary>
internal sealed record OrleansOptions : OrleansHostOptions
{
    /// <summary>Where clients reach this silo, which others tell them; null: where it listens.</summary>
    public Uri? Url { get; init; }

    /// <summary>Of the connections with other silos and with Orleans clients.</summary>
    public OrleansTlsMode Tls { get; init; }

    /// <summary>PEM: who signs the certificates of the silos, and of Orleans clients; null: nobody does.</summary>
    public string? CertificateAuthority { get; init; }

    /// <summary>A silo's certificate, or an Orleans client's, has to be for one of them; empty: for any name.</summary>
    public IReadOnlyList<string> CertificateNames { get; init; } = [];

    /// <summary>Private PostgreSQL servers on this machine for so many peers, one each, beside the silos' own; 0: none.</summary>
    public required int PrivateDatabases { get; init; }
}
