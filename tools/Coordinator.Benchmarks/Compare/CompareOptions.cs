using System.Globalization;
using Coordinator.Benchmarks.Rivals;

namespace Coordinator.Benchmarks.Compare;

/// <summary>The command-line options of the <c>compare</c> command.</summary>
internal sealed record CompareOptions
{
    private const int MaxSeconds = 600;
    private const int MaxRounds = 100;

    public static string Usage { get; } =
        $"""
        compare [OPTION VALUE]...
          --rows LIST       comma-separated row names, or compared for the rows with etcd; default: all of
                            {string.Join(",\n                    ", BenchmarkCase.Names.Chunk(5).Select(names => string.Join(", ", names)))}
          --hosts LIST      orleans, cluster; default: both
          --rivals LIST     also measure {string.Join(", ", ComparedSystemNames.All)} through their own clients; default: none
          --etcd FILE       the etcd program; default: the one on the PATH
          --baseline FOLDER only compare the servers with those of another build of this program
          --seconds N       duration of each measurement, 1 to {MaxSeconds}; default 5
          --warm-up N       seconds of warm-up load for newly started silos, 1 to {MaxSeconds}; default 60
          --rounds N        number of turns of each system (medians are reported), 1 to {MaxRounds}; default 3
          --json FILE       write the results to this file
          --chart FILE      write an SVG chart of the ratios to etcd
          --plots FOLDER    write SVG plots of latency versus throughput for rows with several worker counts
        """;

    public IReadOnlyList<BenchmarkCase> Rows { get; private init; } = BenchmarkCase.All;

    public IReadOnlyList<string> Hosts { get; private init; } = ["orleans", "cluster"];

    public IReadOnlyList<string> Rivals { get; private init; } = [];

    public TimeSpan Duration { get; private init; } = TimeSpan.FromSeconds(5);

    /// <summary>How long newly started silos are put under load before the first measurement.</summary>
    public TimeSpan WarmUp { get; private init; } = TimeSpan.FromSeconds(60);

    public int Rounds { get; private init; } = 3;

    public string? Etcd { get; private init; }

    public string? JsonFile { get; private init; }

    public string? ChartFile { get; private init; }

    public string? PlotFolder { get; private init; }

    /// <summary>Parses the arguments.</summary>
    /// <returns>The options, or <see langword="null"/> with the reason in <paramref name="problem"/>.</returns>
    public static CompareOptions? Parse(string[] words, out string problem)
    {
        CompareOptions options = new();
        for (int i = 0; i < words.Length; i += 2)
        {
            if (i + 1 == words.Length)
            {
                problem = $"{words[i]} requires a value.";
                return null;
            }
            if (options.With(words[i], words[i + 1], out problem) is not { } more)
                return null;
            options = more;
        }
        problem = "";
        return options;
    }

    private CompareOptions? With(string option, string value, out string problem)
    {
        problem = "";
        switch (option)
        {
            case "--rows" when value == "compared":
                return this with { Rows = [.. BenchmarkCase.All.Where(row => !row.Baseline)] };
            case "--rows" when Choose(value, BenchmarkCase.Names, out problem) is { } names:
                return this with { Rows = [.. BenchmarkCase.All.Where(row => names.Contains(row.Name))] };
            case "--hosts" when Choose(value, Hosts, out problem) is { } hosts:
                return this with { Hosts = [.. hosts.Distinct()] };
            case "--rivals" when Choose(value, ComparedSystemNames.All, out problem) is { } rivals:
                return this with { Rivals = [.. rivals.Distinct()] };
            case "--seconds" when Number(value, MaxSeconds, out problem) is { } seconds:
                return this with { Duration = TimeSpan.FromSeconds(seconds) };
            case "--warm-up" when Number(value, MaxSeconds, out problem) is { } seconds:
                return this with { WarmUp = TimeSpan.FromSeconds(seconds) };
            case "--rounds" when Number(value, MaxRounds, out problem) is { } rounds:
                return this with { Rounds = rounds };
            case "--etcd" when File.Exists(value):
                return this with { Etcd = Path.GetFullPath(value) };
            case "--etcd":
                problem = $"{option}: the file {value} does not exist.";
                return null;
            case "--json":
                return this with { JsonFile = value };
            case "--chart":
                return this with { ChartFile = value };
            case "--plots":
                return this with { PlotFolder = value };
            default:
                problem = problem.Length > 0 ? $"{option}: {problem}" : $"Unknown option {option}.";
                return null;
        }
    }

    private static string[]? Choose(string value, IEnumerable<string> allowed, out string problem)
    {
        string[] chosen = value.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);
        string[] unknown = [.. chosen.Except(allowed)];
        problem = chosen.Length == 0 ? "the list is empty." : $"unknown value {string.Join(", ", unknown)}. Valid values are {string.Join(", ", allowed)}.";
        return chosen.Length == 0 || unknown.Length > 0 ? null : chosen;
    }

    private static int? Number(string value, int max, out string problem)
    {
        problem = $"{value} is not a number from 1 to {max}.";
        return int.TryParse(value, NumberStyles.None, CultureInfo.InvariantCulture, out int number) && number >= 1 && number <= max
            ? number
            : null;
    }
}
