namespace Coordinator.Benchmarks.Compare;

/// <summary>One thing that is measured, at one load.</summary>
/// <param name="Workers">Tasks that do it one after the other, each by itself; or sessions, or watchers.</param>
internal sealed record Row(string Name, int Workers)
{
    private const int WorkersOfConnection = 100;

    public static IReadOnlyList<Row> All { get; } =
    [
        new("lock", 1), new("lock", 100), new("lock", 500),
        new("lock-contended", 10) { Connections = 10 },
        new("put-100", 1), new("put-100", 100), new("put-100", 500),
        new("put-1k", 100), new("put-16k", 100),
        new("get-linearizable", 100), new("get-serializable", 100),
        new("cas", 100),
        new("lease-renew", 100),
        new("keepalive", 10_000) { Connections = 10 },
        new("watch-fanout", 1_000) { Connections = 10, Loops = 1 },
        new("pg-advisory-lock", 1) { Baseline = true }, new("pg-advisory-lock", 100) { Baseline = true },
        new("pg-update-lock", 1) { Baseline = true }, new("pg-update-lock", 100) { Baseline = true },
        new("distributedlock-postgres", 1) { Baseline = true }, new("distributedlock-postgres", 100) { Baseline = true },
        new("fenced-append", 1) { Baseline = true },
    ];

    public static IEnumerable<string> Names => All.Select(row => row.Name).Distinct();

    /// <summary>Tasks that do it: one for each worker, but one for all watchers.</summary>
    public int Loops { get; init; } = Workers;

    /// <summary>Of either rival's clients, all to the leader: a hundred workers share one.</summary>
    public int Connections { get; init; } = (Workers + WorkersOfConnection - 1) / WorkersOfConnection;

    /// <summary>Measured on PostgreSQL alone, without a rival.</summary>
    public bool Baseline { get; init; }

    /// <summary>Of what a put stores.</summary>
    public int ValueBytes => Name switch
    {
        "put-1k" => 1024,
        "put-16k" => 16 * 1024,
        _ => 100,
    };
}
