using System.Net;
using Npgsql;
using Orleans.Configuration;

namespace Coordinator.Silo.Orleans;

/// <summary>The options of the Orleans host.</summary>
internal sealed record OrleansOptions
{
    /// <summary>The Orleans cluster id. Silos with another id belong to another cluster.</summary>
    public required string ClusterId { get; init; }

    /// <summary>The Orleans service id, which stays the same when the cluster id changes.</summary>
    public required string ServiceId { get; init; }

    public required string SiloName { get; init; }

    /// <summary>
    /// The application's data source, whose credentials this silo's connections use, or null to use the connection
    /// string.
    /// </summary>
    public NpgsqlDataSource? DataSource { get; init; }

    /// <summary>Whether a single peer recovers automatically when its database may have lost data.</summary>
    public bool RenewsStorage { get; init; }

    /// <summary>
    /// The address at which other silos and Orleans clients reach this silo, or null to use the client address.
    /// </summary>
    public required IPAddress? Address { get; init; }

    /// <summary>
    /// Whether to listen on all of the machine's addresses, because the advertised address may belong to a router.
    /// </summary>
    public bool ListensEverywhere { get; init; }

    /// <summary>The port at which the search for a free silo port begins.</summary>
    public int FirstPort { get; init; } = SiloPorts.FirstSilo;

    /// <summary>Whether the silo serves Orleans clients.</summary>
    public bool HasGateway { get; init; } = true;

    /// <summary>The port for other silos. 0 selects a free port, which is reused at the next start.</summary>
    public required int SiloPort { get; init; }

    /// <summary>The client URL that other silos publish for this silo, or null to use the listen address.</summary>
    public Uri? Url { get; init; }

    /// <summary>The port for Orleans clients. 0 selects a free port, which is reused at the next start.</summary>
    public required int GatewayPort { get; init; }

    /// <summary>The TLS mode for connections with other silos and Orleans clients.</summary>
    public OrleansTlsMode Tls { get; init; }

    /// <summary>
    /// Secures those connections without a certificate authority, or null if no such mechanism is used.
    /// </summary>
    public Action<SiloConnectionOptions>? Secure { get; init; }

    /// <summary>
    /// The PEM file of the authority that signs the certificates of silos and Orleans clients, or null if there is
    /// none.
    /// </summary>
    public string? CertificateAuthority { get; init; }

    /// <summary>
    /// The certificate of a silo or Orleans client must match one of these names. If empty, any name is accepted.
    /// </summary>
    public IReadOnlyList<string> CertificateNames { get; init; } = [];

    /// <summary>This silo's zone, or null if it has none. Peers are spread across zones.</summary>
    public required string? Zone { get; init; }

    /// <summary>The peers' databases by name. If empty, all peers share the silo's database.</summary>
    public required IReadOnlyDictionary<string, string> Databases { get; init; }

    /// <summary>
    /// The number of additional private PostgreSQL servers on this machine, one per peer, or 0 for none.
    /// </summary>
    public required int PrivateDatabases { get; init; }

    /// <summary>The delay after which a lost peer is replaced automatically, or null to never replace it.</summary>
    public TimeSpan? ReplaceLostPeersAfter { get; init; }
}
