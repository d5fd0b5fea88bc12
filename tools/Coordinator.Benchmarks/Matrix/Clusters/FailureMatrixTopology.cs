namespace Coordinator.Benchmarks.Matrix.Clusters;

internal enum HostKind
{
    Orleans,
    Cluster,
    Direct,
    ThroughDatabase,
    Etcd,
}

/// <summary>A configuration in which the machines a, b and c each run one server or application instance.</summary>
/// <param name="Databases">The letters of the machines that run PostgreSQL.</param>
/// <param name="CommonDatabase">The machine that every server has as its main connection string, if any.</param>
internal sealed record FailureMatrixTopology(string Name, HostKind Host, string Databases, char? CommonDatabase, string Description)
{
    public static readonly FailureMatrixTopology[] All =
    [
        new("orleans", HostKind.Orleans, "abc", null, "Orleans host with a database on each machine"),
        new("orleans-first", HostKind.Orleans, "abc", 'a', "The same, with ConnectionStrings:Coordinator on machine a"),
        new("orleans-fourth", HostKind.Orleans, "abcd", 'd', "The same, with ConnectionStrings:Coordinator on a fourth machine"),
        new("orleans-shared", HostKind.Orleans, "d", 'd', "Orleans host with one database on a fourth machine"),
        new("cluster", HostKind.Cluster, "abc", null, "Cluster host with a database on each machine"),
        new("direct", HostKind.Direct, "d", 'd', "Application instances with direct connections"),
        new("through-database", HostKind.ThroughDatabase, "d", 'd', "Application instances that share only their database"),
        new("direct-hosts", HostKind.Direct, "de", 'd', "Direct connections, with a primary and a standby as a host list"),
        new("direct-proxy", HostKind.Direct, "de", 'd', "Direct connections, with a primary and a standby behind a proxy") { HasProxy = true },
        new("through-hosts", HostKind.ThroughDatabase, "de", 'd', "Through the database, with the host list"),
        new("through-proxy", HostKind.ThroughDatabase, "de", 'd', "Through the database, with the proxy") { HasProxy = true },
        new("orleans-proxy", HostKind.Orleans, "de", 'd', "Orleans host with the proxy") { HasProxy = true },
        new("etcd", HostKind.Etcd, "", null, "etcd with default settings"),
    ];

    public bool IsInApplication => Host is HostKind.Direct or HostKind.ThroughDatabase;

    public bool IsCoordinator => Host != HostKind.Etcd;

    public bool HasDatabasePerPeer => Databases.Length > 2;

    /// <summary>Whether the two databases are a primary and its standby.</summary>
    public bool IsReplicated => Databases.Length == 2;

    public bool HasProxy { get; private init; }
}
