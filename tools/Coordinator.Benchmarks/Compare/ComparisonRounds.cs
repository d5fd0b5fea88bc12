namespace Coordinator.Benchmarks.Compare;

/// <summary>Collects the measurements of all systems, and pairs those of the same row and round.</summary>
internal sealed class ComparisonRounds
{
    public const string Etcd = "etcd";
    public const string Postgres = "PostgreSQL";

    private readonly Dictionary<(string System, BenchmarkCase Row), SortedDictionary<int, BenchmarkTargetResult>> _measured = [];

    /// <summary>The most CPU time that other processes used during any measurement, in cores.</summary>
    public double MaxOtherCores => _measured.Values.SelectMany(rounds => rounds.Values).Select(one => one.OtherCores).DefaultIfEmpty().Max();

    public void Add(string system, BenchmarkCase row, int round, BenchmarkTargetResult figures)
    {
        _measured.TryAdd((system, row), []);
        _measured[(system, row)].Add(round, figures);
    }

    public IEnumerable<BenchmarkCaseResult> Results(CompareOptions options) => ComparedResults(options).Concat(
        from row in options.Rows
        where _measured.ContainsKey((Postgres, row))
        select BenchmarkCaseResult.OfPostgres(row, [.. _measured[(Postgres, row)].Values]));

    /// <summary>Returns the results of the rows that both a host and etcd have completed in the same round.</summary>
    private IEnumerable<BenchmarkCaseResult> ComparedResults(CompareOptions options) =>
        from host in options.Hosts
        from row in options.Rows
        let rounds = Pair(row, host, Etcd)
        where rounds.Length > 0
        select BenchmarkCaseResult.OfContenders(row, host, rounds) with { Rivals = RivalsOf(row, host, options.Rivals) };

    private Dictionary<string, ComparedSystemResult>? RivalsOf(BenchmarkCase row, string host, IEnumerable<string> names)
    {
        Dictionary<string, ComparedSystemResult> rivals = [];
        foreach (string name in names)
        {
            if (Pair(row, host, name) is { Length: > 0 } rounds)
                rivals[name] = ComparedSystemResult.Of(rounds);
        }

        return rivals.Count > 0 ? rivals : null;
    }

    private (BenchmarkTargetResult, BenchmarkTargetResult)[] Pair(BenchmarkCase row, string host, string rival) =>
    [
        .. from own in _measured.GetValueOrDefault((host, row), [])
           join other in _measured.GetValueOrDefault((rival, row), []) on own.Key equals other.Key
           select (own.Value, other.Value),
    ];
}
