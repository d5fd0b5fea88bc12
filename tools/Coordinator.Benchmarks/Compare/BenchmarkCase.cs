namespace Coordinator.Benchmarks.Compare;

/// <summary>One benchmark operation at one load level.</summary>
/// <param name="Workers">
/// The number of concurrent tasks, sessions or watchers. Each task runs its operations sequentially.
/// </param>
internal sealed record BenchmarkCase(string Name, int Workers)
{
    public const int MaxConnections = 10;

    private const int WorkersOfConnection = 100;

    /// <summary>The <c>lock</c> benchmark during the first ten seconds of load on new servers.</summary>
    public static BenchmarkCase Cold { get; } = new("lock-cold", 100);

    public static IReadOnlyList<BenchmarkCase> All { get; } =
    [
        new("lock", 1), new("lock", 100), new("lock", 500), Cold,
        new("lock-contended", 10) { Connections = 10 },
        new("put-100", 1), new("put-100", 100), new("put-100", 500),
        new("put-1k", 100),
        new("get-linearizable", 100), new("get-serializable", 100),
        new("cas", 100),
        new("lease-renew", 100),
        new("keepalive", 10_000) { Connections = 10 },
        new("watch-fanout", 200) { Connections = 200, Loops = 1 },
        new("watch-multiplexed", 1_000) { Connections = 10, Loops = 1 },
        // This row comes last, because vacuuming its values would slow the following rows for up to a minute.
        new("put-16k", 100) { Periods = 4 },
        new("pg-advisory-lock", 1) { Baseline = true }, new("pg-advisory-lock", 100) { Baseline = true },
        new("pg-update-lock", 1) { Baseline = true }, new("pg-update-lock", 100) { Baseline = true },
        new("distributedlock-postgres", 1) { Baseline = true }, new("distributedlock-postgres", 100) { Baseline = true },
        new("fenced-append", 1) { Baseline = true },
    ];

    public static IEnumerable<string> Names => All.Select(row => row.Name).Distinct();

    /// <summary>
    /// The number of concurrent tasks that run the operation. There is one task per worker, except in the watch
    /// benchmark, where a single task makes the changes for all watchers.
    /// </summary>
    public int Loops { get; init; } = Workers;

    /// <summary>The number of clients. By default, 100 workers share one client.</summary>
    public int Connections { get; init; } = (Workers + WorkersOfConnection - 1) / WorkersOfConnection;

    /// <summary>Whether this benchmark is a baseline that is measured only on plain PostgreSQL.</summary>
    public bool Baseline { get; init; }

    /// <summary>The measured time as a multiple of <c>--seconds</c>. Large values need to include snapshots.</summary>
    public int Periods { get; init; } = 1;

    /// <summary>The name of the operation and its load in a chart.</summary>
    public string Title => Name switch
    {
        "lock" => $"Lock and release, {Load}",
        "lock-cold" => $"Lock and release, first 10 s, {Load}",
        "lock-contended" => $"One contended lock, {Load}",
        "put-100" => $"Write 100 bytes, {Load}",
        "put-1k" => $"Write 1 KiB, {Load}",
        "put-16k" => $"Write 16 KiB, {Load}",
        "cas" => $"Conditional write, {Load}",
        "get-linearizable" => $"Linearizable read, {Load}",
        "get-serializable" => $"Serializable read, {Load}",
        "lease-renew" => $"Lease renewal, {Load}",
        "keepalive" => $"Session keep-alive, {Load}",
        "watch-fanout" => FormattableString.Invariant($"Notify one watch in each of {Workers:N0} clients"),
        "watch-multiplexed" => FormattableString.Invariant($"Notify {Workers:N0} watches in ten clients"),
        _ => $"{Name}, {Load}",
    };

    private string Load => Workers == 1 ? "1 worker" : FormattableString.Invariant($"{Workers:N0} workers");

    /// <summary>The size in bytes of the value that each write stores.</summary>
    public int ValueBytes => Name switch
    {
        "put-1k" => 1024,
        "put-16k" => 16 * 1024,
        _ => 100,
    };

    /// <summary>Returns a value that no system can compress or share with another write.</summary>
    public byte[] NewValue()
    {
        byte[] value = new byte[ValueBytes];
        Random.Shared.NextBytes(value);
        return value;
    }
}
