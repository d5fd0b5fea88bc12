using Coordinator.Benchmarks.Matrix.Machines;
using Coordinator.Simulation.Zones;

namespace Coordinator.Benchmarks.Matrix.Zones;

/// <summary>Runs each selected scenario on a new cluster, and prints the results.</summary>
internal static class ZoneMatrixRunner
{
    private const int DatabaseUnavailable = 5;

    public static async Task<int> RunAsync(ZoneMatrixOptions options)
    {
        await TestMachine.CreateNetworkAsync();
        Directory.CreateDirectory(options.Logs);
        Console.WriteLine($"Logs: {options.Logs}");

        List<ZoneRunResult> results = [];
        foreach (string deployment in options.Deployments)
        {
            for (int run = 0; run < options.Runs; run++)
            {
                int seed = options.Seed + results.Count;
                string name = options.Scenario == "generated" ? $"{deployment}-seed-{seed}" : $"{deployment}-{options.Scenario}-{run + 1}";
                results.Add(await RunAsync(name, options.CreateScenario(deployment, seed), options));
                Console.WriteLine(results[^1]);
            }
        }

        if (options.Scenario == "generated")
            PrintExceptions(results);
        return ExitCodeOf(results);
    }

    private static async Task<ZoneRunResult> RunAsync(string name, IZoneScenario scenario, ZoneMatrixOptions options)
    {
        ZoneRunResult result = new(name);
        using ZoneRecorder recorder = new(Path.Combine(options.Logs, name));
        await using (ZoneCluster cluster = new(scenario.Plan, recorder, options))
        {
            try
            {
                await cluster.StartAsync();
                await scenario.RunAsync(cluster, result);
            }
            // A cluster that has not recovered can still have violated a guarantee.
            catch (Exception e)
            {
                result.Failures.Add(e is TimeoutException ? e.Message : e.ToString());
            }

            foreach ((string process, int code) in cluster.Exits)
                (IsExpectedExit(scenario.Plan.Deployment, code) ? result.Notes : result.Failures).Add($"{process} exited with code {code}.");
        }

        string timeline = scenario.Plan.HidesTimeline ? ", hidden timeline" : "";
        result.Notes.Insert(0, $"{(scenario.Plan.IsSynchronous ? "Synchronous" : "Asynchronous")} standby{timeline}. {string.Join(", ", recorder.Faults)}");
        Check(scenario, recorder, result);
        return result;
    }

    private static bool IsExpectedExit(ZoneDeployment deployment, int code) => deployment switch
    {
        // Orleans terminates an application's own silo that was declared dead or cannot join.
        ZoneDeployment.OwnSilos => code != ZoneCallerApp.WorkloadFailed,
        // A starting server waits only 30 s for its database.
        ZoneDeployment.OrleansShared => code == DatabaseUnavailable,
        _ => false,
    };

    private static void Check(IZoneScenario scenario, ZoneRecorder recorder, ZoneRunResult result)
    {
        CallerHistory history = new ZoneHistoryBuilder(scenario.Plan, recorder).Build();
        CallerHistoryReport report = CallerHistoryChecker.Check(history, scenario.AllowsExceptions ? CallerHistoryExemption.All : []);
        result.Notes.Add($"Checked {history.Grants.Count} grants and {history.Writes.Count} writes.");
        result.Violations.AddRange(report.Violations);
        foreach ((string exception, int count) in report.Exempted.Where(exempted => exempted.Value > 0))
            result.Exceptions[exception] = count;

        foreach (object evidence in (object[])[.. history.Losses, .. history.Arrivals, .. report.Violations.Select(violation => violation.Description)])
            recorder.Log("check", $"{evidence}");
    }

    private static void PrintExceptions(List<ZoneRunResult> results)
    {
        foreach (string exception in CallerHistoryExemption.All.Select(exemption => exemption.Name))
        {
            int[] counts = [.. results.Select(result => result.Exceptions.GetValueOrDefault(exception)).Where(count => count > 0)];
            Console.WriteLine($"The exception '{exception}' applied {counts.Sum()} times in {counts.Length} of {results.Count} runs.");
        }
    }

    private static int ExitCodeOf(List<ZoneRunResult> results)
    {
        if (results.Exists(result => result.Violations.Count > 0))
            return 3;
        if (results.Exists(result => result.LostGrants.Count > 0))
            return 4;
        return results.Exists(result => result.Failures.Count > 0) ? 1 : 0;
    }
}
