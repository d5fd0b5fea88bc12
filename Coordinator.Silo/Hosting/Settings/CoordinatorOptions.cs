using System.Net;
using Coordinator.Installation;
using Coordinator.Silo.Backups;
using Coordinator.Silo.Hosts;
using Coordinator.Silo.Http;
using Coordinator.Silo.Orleans;

namespace Coordinator.Silo.Hosting;

/// <summary>
/// What a silo can be told: the section Coordinator of appsettings.json, of the environment (Coordinator__Listen) and of
/// the command line (--Coordinator:Listen). Checked as a whole before anything is started.
/// </summary>
internal sealed record CoordinatorOptions : StorageOptions
{
    /// <summary>Where HTTP and the clients' WebSocket are served. Port 0: any free one.</summary>
    public required IPEndPoint Listen { get; init; }

    /// <summary>Clients are served over TLS with it; null: without.</summary>
    public required CertificateOptions? Certificate { get; init; }

    /// <summary>Serve other machines though callers are not asked who they are, or nothing is encrypted.</summary>
    public required bool AllowInsecure { get; init; }

    /// <summary>Whoever does not say who it is gets no answer but that of the health checks.</summary>
    public required bool RequireAuthentication { get; init; }

    /// <summary>What secret values are encrypted with; none: they are kept as they are.</summary>
    public required IReadOnlyList<ReadOnlyMemory<byte>> SecretKeys { get; init; }

    /// <summary>The file that has them; null: there is none.</summary>
    public string? SecretKeyPath { get; init; }

    public required IReadOnlyList<string> SecretPrefixes { get; init; }

    /// <summary>Of settings that instances check before they are changed.</summary>
    public required IReadOnlyList<string> CheckedPrefixes { get; init; }

    /// <summary>Of one identity or address; 0: as many as come.</summary>
    public required int RequestsPerSecond { get; init; }

    /// <summary>Whose JSON Web Tokens are believed; null: nobody's.</summary>
    public required JwtOptions? Jwt { get; init; }

    /// <summary>Whoever has it may do everything; null: it is in a file, which is not read yet.</summary>
    public string? OperatorToken { get; init; }

    /// <summary>The file that has it, and has to be there; null: the one in the data folder, made at the first start.</summary>
    public string? OperatorTokenPath { get; init; }

    /// <summary>Host names, besides loopback's and the address itself, by which requests may call this silo.</summary>
    public required IReadOnlyList<string> AllowedHosts { get; init; }

    /// <summary>Origins of pages, besides the silo's own, that may call it from a browser.</summary>
    public required IReadOnlyList<string> AllowedOrigins { get; init; }

    /// <summary>Null: another host.</summary>
    public required ClusterOptions? Cluster { get; init; }

    /// <summary>Null: a new cluster begins empty.</summary>
    public required RestoreOptions? Restore { get; init; }

    /// <summary>Null: none are made by themselves.</summary>
    public BackupOptions? Backup { get; init; }

    /// <summary>Null: another host.</summary>
    public required OrleansOptions? Orleans { get; init; }

    /// <summary>
    /// Of the cluster, from its first start on: names are spread over them by their namespaces. The same on all silos.
    /// </summary>
    public required int Groups { get; init; }

    /// <summary>Peers of each group in this process, in the embedded host.</summary>
    public required int Peers { get; init; }

    /// <summary>A follower campaigns when it has not heard from the leader for one to two times this long.</summary>
    public required TimeSpan ElectionTimeout { get; init; }

    /// <summary>Between two heartbeats of an idle leader.</summary>
    public required TimeSpan HeartbeatInterval { get; init; }

    /// <summary>Log entries after which the peers compare their states.</summary>
    public required int StateCheckEntries { get; init; }

    /// <summary>The database is taken as it is, whatever others have seen of it: for one start.</summary>
    public required bool TrustStorage { get; init; }

    /// <summary>What was set and has no effect, with what was probably meant: no cluster is founded so.</summary>
    public IReadOnlyList<string> Unused { get; init; } = [];

    /// <summary>
    /// The warning to log if the Orleans ports are open to other machines without <see cref="AllowInsecure"/>, or null
    /// if they are not. A new cluster uses <see cref="AutomaticKeys"/> instead.
    /// </summary>
    public string? OpenPortWarning { get; init; }

    /// <summary>What whoever starts the silo ought to know.</summary>
    public IReadOnlyList<string> Notes { get; init; } = [];

    public ServerOptions ToServerOptions() => new()
    {
        DataFolder = DataFolder,
        Witness = new() { Folder = WitnessFolder, TrustStorage = TrustStorage },
        Interfaces = new() { SecretKeys = SecretKeys, SecretPrefixes = SecretPrefixes, CheckedPrefixes = CheckedPrefixes },
        Peers = Peers,
        Groups = Groups,
        ElectionTimeout = ElectionTimeout,
        HeartbeatInterval = HeartbeatInterval,
        StateCheckEntries = StateCheckEntries,
    };
}
