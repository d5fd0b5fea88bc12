using System.Collections.ObjectModel;
using System.Net;
using Npgsql;
using Orleans.Configuration;

namespace Coordinator.Silo.Orleans;

/// <summary>The identity, endpoints and databases of the Orleans silo that hosts the peers.</summary>
internal record OrleansHostOptions
{
    /// <summary>Silos of another one are not of this cluster.</summary>
    public string ClusterId { get; init; } = "coordinator";

    /// <summary>Stays the same when the cluster's id changes.</summary>
    public string ServiceId { get; init; } = "coordinator";

    public string SiloName { get; init; } = $"{Environment.MachineName}:{Environment.ProcessId}";

    /// <summary>An application's own, as whose connections this silo's log in; null: the connection string says how.</summary>
    public NpgsqlDataSource? DataSource { get; init; }

    /// <summary>A peer that is alone begins anew by itself when its database has perhaps lost something.</summary>
    public bool RenewsStorage { get; init; }

    /// <summary>Where the other silos, and Orleans clients, reach this one; null: where its own clients do.</summary>
    public IPAddress? Address { get; init; }

    /// <summary>It listens at all of the machine's addresses: the one that the others know may be a router's.</summary>
    public bool ListensEverywhere { get; init; }

    /// <summary>Where the search for a free port begins.</summary>
    public int FirstPort { get; init; } = SiloPorts.FirstSilo;

    /// <summary>Whether Orleans clients are served.</summary>
    public bool HasGateway { get; init; } = true;

    /// <summary>For the other silos; 0: any free one, the same again at the next start.</summary>
    public int SiloPort { get; init; }

    /// <summary>For Orleans clients; 0: any free one, the same again at the next start.</summary>
    public int GatewayPort { get; init; }

    /// <summary>What encrypts them in the place of certificates of an authority; null: nothing else does.</summary>
    public Action<SiloConnectionOptions>? Secure { get; init; }

    /// <summary>Peers are spread over zones, too; null: not told.</summary>
    public string? Zone { get; init; }

    /// <summary>Databases for the peers, by name; empty: all share the silo's.</summary>
    public IReadOnlyDictionary<string, string> Databases { get; init; } = ReadOnlyDictionary<string, string>.Empty;

    /// <summary>How long a peer has to be lost until it is replaced by itself; null: it is not.</summary>
    public TimeSpan? ReplaceLostPeersAfter { get; init; }
}
