using System.Globalization;
using Coordinator.Benchmarks.Matrix.Clusters;
using Coordinator.Benchmarks.Matrix.Zones;

namespace Coordinator.Benchmarks.Matrix;

/// <summary>The command line of the failure matrix.</summary>
internal sealed record FailureMatrixOptions(FailureMatrixTopology[] Deployments, (FailureScenario Scenario, string Victim)[] Trials)
{
    public static string Usage => $"""
        matrix DEPLOYMENT[,DEPLOYMENT]... [SCENARIO[:VICTIM]]... [OPTION VALUE]...

        Deployments, or all:
        {string.Join('\n', FailureMatrixTopology.All.Select(deployment => $"  {deployment.Name,-21}{deployment.Description}"))}

        Scenarios, or all (default), which omits fill-history and the upgrades. A deployment skips those that do not apply to it:
        {string.Join('\n', FailureScenario.Failures.Concat(FailureScenario.Changes).Select(scenario => $"  {scenario.Name,-21}{scenario.Description}"))}

        Victims: leader (default; the primary instance in an application), follower, a, b, c, or all.

        Options:
          --hold SECONDS       Minimum duration of a failure (default: 11, which exceeds the session TTL)
          --limit SECONDS      Time to recover during a failure (default: 30); starting and healing get three times that
          --binaries FOLDER    Build that contains Coordinator.Silo.dll or the application's libraries (default: this build)
          --upgrade-to FOLDER  Build for the upgrade scenarios (default: this build)
          --cpu PERCENT        Share of one core for each running server or instance (needs version 1 cgroups)
          --groups N           Number of groups of standalone servers (default: 1)
          --tls true           TLS and authentication on standalone servers, as on the deployment page
          --faults N           Length of the random sequence (default: 5)
          --seed N             Seed of the random sequence and the load (default: random)
          --logs FOLDER        Folder for the logs (default: a new folder in artifacts/matrix)

        Exit codes: 0 passed, 1 no recovery or a server exited, 2 invalid arguments, 3 safety violation,
        4 a healthy client lost its lock although the failure left enough time to renew it.

        {ZoneMatrixOptions.Usage}
        """;

    public TimeSpan Hold { get; private init; } = TimeSpan.FromSeconds(11);

    public TimeSpan Limit { get; private init; } = TimeSpan.FromSeconds(30);

    public TimeSpan HealTimeout => 3 * Limit;

    public string Binaries { get; private init; } = AppContext.BaseDirectory;

    public string UpgradeTo { get; private init; } = AppContext.BaseDirectory;

    public double? Cores { get; private init; }

    public int Groups { get; private init; } = 1;

    public bool UsesTls { get; private init; }

    public int Faults { get; private init; } = 5;

    public int Seed { get; private init; } = Random.Shared.Next(1_000_000);

    public string Logs { get; private init; } = Path.GetFullPath($"artifacts/matrix/{DateTime.UtcNow:yyyyMMdd-HHmmss-fff}");

    /// <exception cref="FormatException">An argument is invalid.</exception>
    public static FailureMatrixOptions Parse(string[] args)
    {
        string[] names = [.. args.TakeWhile(word => !word.StartsWith('-'))];
        if (names.Length == 0)
            throw new FormatException("Name at least one deployment.");
        FailureMatrixOptions options = new([.. names[0].Split(',').SelectMany(DeploymentsOf)], [.. names.Skip(1).DefaultIfEmpty("all").SelectMany(TrialsOf)]);
        foreach (string[] option in args.Skip(names.Length).Chunk(2))
        {
            options = option switch
            {
                ["--hold", _] => options with { Hold = TimeSpan.FromSeconds(Number(option, 0)) },
                ["--limit", _] => options with { Limit = TimeSpan.FromSeconds(Number(option, 1)) },
                ["--binaries", var folder] => options with { Binaries = Build(folder) },
                ["--upgrade-to", var folder] => options with { UpgradeTo = Build(folder) },
                ["--cpu", _] => options with { Cores = Number(option, 1) / 100.0 },
                ["--groups", _] => options with { Groups = Number(option, 1) },
                ["--tls", var flag] => options with { UsesTls = bool.Parse(flag) },
                ["--faults", _] => options with { Faults = Number(option, 0) },
                ["--seed", _] => options with { Seed = Number(option, int.MinValue) },
                ["--logs", var folder] => options with { Logs = Path.GetFullPath(folder) },
                _ => throw new FormatException($"The option '{option[0]}' is unknown or has no value."),
            };
        }
        if (options.Limit <= options.Hold)
            throw new FormatException("--limit must be greater than --hold.");
        return options.Trials.Any(trial => options.Deployments.Any(trial.Scenario.AppliesTo))
            ? options
            : throw new FormatException("None of the scenarios applies to these deployments.");
    }

    private static FailureMatrixTopology[] DeploymentsOf(string name) => name == "all"
        ? FailureMatrixTopology.All
        : [Array.Find(FailureMatrixTopology.All, deployment => deployment.Name == name) ?? throw new FormatException($"Unknown deployment '{name}'.")];

    private static IEnumerable<(FailureScenario, string)> TrialsOf(string word)
    {
        string[] parts = word.Split(':', 2);
        string[] victims = parts switch
        {
            [_] => ["leader"],
            [_, "all"] => ["a", "b", "c"],
            [_, "leader" or "follower" or "a" or "b" or "c"] => [parts[1]],
            _ => throw new FormatException($"Unknown victim '{parts[1]}'."),
        };
        FailureScenario[] scenarios = parts[0] == "all" ? FailureScenario.Failures : [FailureScenario.Named(parts[0])];
        return scenarios.SelectMany(scenario => victims.Select(victim => (scenario, victim)));
    }

    public static int Number(string[] option, int min) => int.TryParse(option[1], CultureInfo.InvariantCulture, out int number) && number >= min
        ? number
        : throw new FormatException($"{option[0]} needs an integer of at least {min}, but is '{option[1]}'.");

    public static string Build(string folder) => File.Exists(Path.Combine(folder, "Coordinator.Grains.dll"))
        ? Path.GetFullPath(folder)
        : throw new FormatException($"The folder '{folder}' contains no build of Coordinator.");
}
