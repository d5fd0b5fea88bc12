using System.Globalization;
using Coordinator.Simulation.Bugs;

namespace Coordinator.Simulation.Running;

/// <summary>The command-line entry point of the simulator.</summary>
/// <remarks>
/// The exit code is 0 on success, 1 if an invariant was violated, and 2 for invalid arguments. For the exit codes of
/// <c>--check</c>, see <see cref="HistoryFileCheckCommand"/>.
/// </remarks>
internal static class CommandLine
{
    private const long MaxSeedsPerBug = 3_000;
    private const long MaxRunsPerShrink = 1_000;

    private const string Usage =
        """
        Coordinator.Simulation: simulates entire clusters with virtual time, network and storage.

          --seeds N [--from S]   Run seeds S (default 1) to S + N - 1, and stop at the first invariant violation.
                                 Seeds from 500000000 use ordered releases. Seeds from 1000000000 roll out settings instead.
          --twice                Run each seed twice and compare the traces byte for byte.
          --seed S [--trace] [--only NAME]
                                 Run one seed. --trace prints every event, and --only plants the named bug.
            --faults 3,7,9       Inject only the listed faults. Use "none" to inject no faults.
            --clients 0,2        Run only the listed clients.
            --until MS           Heal the cluster at this virtual time, if that is earlier than planned.
            --calm               Disturb the network only with injected faults.
          --shrink S [--only NAME] [--limit N]
                                 Search for the smallest run in which a failing seed violates the same invariant, using
                                 at most N runs (default 1000).
          --bugs [--limit N] [--only NAME]
                                 Plant each known bug, or each bug whose name contains NAME, and search up to N seeds
                                 (default 3000) for one that detects it. Print the result for each bug.
          --check FILE [--model NAME]
                                 Check a client history, which must use model NAME if given. Print each key's verdict and
                                 any unexplained operations. Exit with 0 if linearizable, 1 if not, and 3 if undecided.
        """;

    public static int Run(string[] args, TextWriter output, TextWriter errors)
    {
        if (Parse(args, errors) is not { } asked)
        {
            errors.WriteLine(Usage);
            return 2;
        }
        if (asked.Check is { } history)
            return HistoryFileCheckCommand.Run(history, asked.Model, output, errors);
        PlantedBug[] planted = [.. PlantedBugCatalog.All.Where(bug => bug.Name.Contains(asked.Only ?? "", StringComparison.OrdinalIgnoreCase))];
        if (planted.Length == 0)
        {
            errors.WriteLine($"--only {asked.Only}: no planted bug has a name that contains this text.");
            return 2;
        }
        if (asked.Bugs)
            return PlantedBugDetectionChecker.Run(planted, asked.Limit ?? MaxSeedsPerBug, output);
        PlantedBug bug = asked.Only is null ? PlantedBug.None : planted[0];
        if (!PlantedBugBuild.Is(bug))
            return PlantedBugBuild.With(bug).Run(args, output, errors);
        if (asked.Shrink is { } failing)
            return SeedRunner.Shrink(failing, bug, asked.Limit ?? MaxRunsPerShrink, output);
        return asked.Seed is { } seed
            ? SeedRunner.RunOne(seed, bug, asked.Reduction, asked.Trace, output)
            : SeedRunner.RunMany(asked.From, asked.Seeds, asked.Twice, output);
    }

    private static SimulationOptions? Parse(string[] args, TextWriter errors)
    {
        var asked = new SimulationOptions();
        for (int i = 0; i < args.Length; i++)
        {
            string name = args[i];
            if (WithSwitch(asked, name) is { } switched)
            {
                asked = switched;
                continue;
            }
            string? text = ++i < args.Length ? args[i] : null;
            if (text is null || WithValue(asked, name, text) is not { } next)
            {
                errors.WriteLine($"{name} {text}: unknown option or invalid value.");
                return null;
            }
            asked = next;
        }
        return asked;
    }

    private static SimulationOptions? WithSwitch(SimulationOptions asked, string name) => name switch
    {
        "--trace" => asked with { Trace = true },
        "--twice" => asked with { Twice = true },
        "--bugs" => asked with { Bugs = true },
        "--calm" => asked with { Reduction = asked.Reduction with { IsNetworkReliable = true } },
        _ => null,
    };

    private static SimulationOptions? WithValue(SimulationOptions asked, string name, string text) => name switch
    {
        "--only" => asked with { Only = text },
        "--check" => asked with { Check = text },
        "--model" => asked with { Model = text },
        "--faults" when Numbers(text) is { } kept => asked with { Reduction = asked.Reduction with { Faults = kept } },
        "--clients" when Numbers(text) is { } kept => asked with { Reduction = asked.Reduction with { Clients = kept } },
        _ => ulong.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out ulong value)
            ? WithNumber(asked, name, value)
            : null,
    };

    private static SimulationOptions? WithNumber(SimulationOptions asked, string name, ulong value) => name switch
    {
        "--seeds" => asked with { Seeds = (long)value },
        "--seed" => asked with { Seed = value },
        "--from" => asked with { From = value },
        "--limit" => asked with { Limit = (long)value },
        "--shrink" => asked with { Shrink = value },
        "--until" => asked with { Reduction = asked.Reduction with { UntilMs = (long)value } },
        _ => null,
    };

    private static int[]? Numbers(string text)
    {
        if (text == "none")
            return [];
        string[] parts = text.Split(',');
        int[] numbers = new int[parts.Length];
        for (int i = 0; i < parts.Length; i++)
        {
            if (!int.TryParse(parts[i], NumberStyles.None, CultureInfo.InvariantCulture, out numbers[i]))
                return null;
        }
        return numbers;
    }
}
