using System.Net.NetworkInformation;
using Coordinator.Benchmarks.Matrix.Clusters;
using Coordinator.Benchmarks.Matrix.Machines;
using Coordinator.Benchmarks.Matrix.Zones;
using Coordinator.Benchmarks.Takeover;

namespace Coordinator.Benchmarks.Matrix;

/// <summary>Runs the selected trials and prints their rows. Trials share a cluster for as long as it heals.</summary>
internal static class FailureMatrixRunner
{
    public const string Command = "matrix-run";

    public static async Task<int> RunAsync(string[] args)
    {
        if (Environment.ProcessId != 1 || NetworkInterface.GetAllNetworkInterfaces().Any(device => device.GetIPProperties().UnicastAddresses.Count > 0))
        {
            Console.Error.WriteLine($"{Command} runs only in the empty namespaces that the matrix command creates.");
            return 2;
        }
        return await StopSignals.RunAsync(async stopped =>
        {
            Task inputClosed = Task.Factory.StartNew(Console.In.ReadToEnd, stopped, TaskCreationOptions.LongRunning, TaskScheduler.Default);
            List<CgroupCpuLimiter> limits = [];
            try
            {
                Task<int> run = args is [ZoneMatrixOptions.Word, .. string[] rest]
                    ? ZoneMatrixRunner.RunAsync(ZoneMatrixOptions.Parse(rest))
                    : RunAllAsync(FailureMatrixOptions.Parse(args), limits);
                return await Task.WhenAny(run, inputClosed).WaitAsync(stopped) == run ? await run : 1;
            }
            catch (Exception e) when (e is InvalidOperationException or NotSupportedException)
            {
                Console.Error.WriteLine($"The matrix cannot run: {e.Message}");
                return 1;
            }
            finally
            {
                // Only cgroups outlive the namespaces.
                limits.ForEach(limit => limit.Dispose());
            }
        });
    }

    private static async Task<int> RunAllAsync(FailureMatrixOptions options, List<CgroupCpuLimiter> limits)
    {
        await TestMachine.CreateNetworkAsync();
        Directory.CreateDirectory(options.Logs);
        Console.WriteLine($"Logs: {options.Logs}\n{FailureTrialResult.Header}");
        List<FailureTrialResult> results = [];
        foreach (FailureMatrixTopology deployment in options.Deployments)
        {
            Queue<(FailureScenario Scenario, string Victim)> trials = new(options.Trials.Where(trial => trial.Scenario.AppliesTo(deployment)));
            while (trials.Count > 0)
            {
                await using TestMachineCluster cluster = deployment.IsInApplication ? new InApplicationTestCluster(deployment, options)
                    : deployment.IsCoordinator ? new StandaloneServerTestCluster(deployment, options)
                    : new EtcdTestCluster(deployment, options);
                try
                {
                    await cluster.StartAsync();
                }
                catch (TimeoutException e)
                {
                    Report(new FailureTrialResult(deployment.Name, "start") { Notes = { e.Message } });
                    break;
                }
                do
                {
                    (FailureScenario scenario, string victim) = trials.Dequeue();
                    if (options.Cores is { } cores)
                    {
                        limits.AddRange(
                            cluster.Servers.Select(server => server.Server!.Pid).Where(pid => pid > 0).Select(pid => CgroupCpuLimiter.Apply(pid, cores)));
                    }
                    Report(await new FailureTrialRunner(cluster, scenario, victim).RunAsync());
                }
                while (trials.Count > 0 && results[^1].IsComplete);
            }
        }
        return results.Any(result => result.IsSafe == false) ? 3
            : !results.All(result => result.Passed) ? 1
            : results.Any(result => result.HasUnexplainedLoss) ? 4 : 0;

        void Report(FailureTrialResult result)
        {
            results.Add(result);
            Console.WriteLine(result);
        }
    }
}
