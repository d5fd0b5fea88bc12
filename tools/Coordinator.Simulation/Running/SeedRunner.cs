using System.Globalization;
using Coordinator.Simulation.Bugs;
using Coordinator.Simulation.Engine;
using Coordinator.Simulation.Faults;
using Coordinator.Simulation.Partitions;
using Coordinator.Simulation.Rollouts;

namespace Coordinator.Simulation.Running;

/// <summary>Runs seeds, summarizes the events that occurred, and prints how to replay a failing seed.</summary>
internal static class SeedRunner
{
    /// <summary>
    /// The minimum number of seeds for which full coverage is required. A run with at least this many seeds fails if
    /// any fault kind or coverage event never occurred.
    /// </summary>
    public const long SeedsForFullCoverage = 300;

    public static int RunOne(ulong seed, PlantedBug bug, RetainedFaultsAndClients reduction, bool traces, TextWriter output)
    {
        try
        {
            RunResult result = SimulationRun.Run(seed, bug, traces ? output : null, hashesTrace: true, reduction);
            output.WriteLine(string.Create(
                CultureInfo.InvariantCulture,
                $"seed {seed}: passed; {result.Events} events, {result.TraceLines} lines, trace {result.TraceHash:x16}"));
            return 0;
        }
        catch (InvariantViolationException violation)
        {
            FailingRunReporter.Print(seed, bug, reduction, violation, output);
            return 1;
        }
    }

    public static int Shrink(ulong seed, PlantedBug bug, long maxRuns, TextWriter output)
    {
        if (new FailingRunShrinker(seed, bug, maxRuns).Shrink() is not { } shrunk)
        {
            output.WriteLine($"seed {seed}: passed; there is nothing to shrink");
            return 0;
        }
        shrunk.Describe(bug, output);
        return 1;
    }

    public static int RunMany(ulong from, long count, bool twice, TextWriter output)
    {
        var total = new CoverageCounter();
        double hours = 0;
        double peerHours = 0;
        TimeSpan before = Environment.CpuUsage.TotalTime;
        for (ulong seed = from; seed < from + (ulong)count; seed++)
        {
            try
            {
                RunResult result = SimulationRun.Run(seed, PlantedBug.None, hashesTrace: twice);
                total.Add(result.Happenings);
                hours += result.SimulatedUs / 3.6e9;
                peerHours += result.SimulatedUs / 3.6e9 * result.Peers;
                if (twice && !IsRepeated(seed, result, output))
                    return 1;
            }
            catch (InvariantViolationException violation)
            {
                FailingRunReporter.Print(seed, PlantedBug.None, RetainedFaultsAndClients.None, violation, output);
                return 1;
            }
        }
        PrintTable(total, output);
        // Use CPU time instead of wall-clock time, so that the figure is the same on a busy machine.
        double minutes = (Environment.CpuUsage.TotalTime - before).TotalMinutes;
        output.WriteLine(string.Create(
            CultureInfo.InvariantCulture,
            $"{count} seeds passed in {minutes:0.0} CPU minutes; {hours:0.0} simulated cluster-hours, {hours / minutes:0.0} per minute; "
            + $"{peerHours:0.0} peer-hours, {peerHours / minutes:0.0} per minute"));
        return from >= PartitionWorkload.FirstSeed || AllHappened(count, from >= RolloutWorkload.FirstSeed, total, output) ? 0 : 1;
    }

    private static bool IsRepeated(ulong seed, RunResult first, TextWriter output)
    {
        RunResult second = SimulationRun.Run(seed, PlantedBug.None, hashesTrace: true);
        if (second.TraceHash == first.TraceHash && second.TraceLines == first.TraceLines)
            return true;
        output.WriteLine($"seed {seed}: two runs produced different traces");
        return false;
    }

    private static bool AllHappened(long count, bool ofReleases, CoverageCounter total, TextWriter output)
    {
        if (count < SeedsForFullCoverage)
            return true;
        string[] missing = [.. total.MissingFaults().Select(kind => $"fault {kind}"), .. total.Missing(ofReleases).Select(happening => $"{happening}")];
        foreach (string what in missing)
            output.WriteLine($"never occurred in {count} seeds: {what}");
        return missing.Length == 0;
    }

    private static void PrintTable(CoverageCounter total, TextWriter output)
    {
        foreach (FaultKind kind in CoverageCounter.AllFaults)
            output.WriteLine($"fault {kind,-22}{total[kind],12}");
        foreach (CoverageEvent happening in CoverageCounter.All)
            output.WriteLine($"{happening,-28}{total[happening],12}");
    }
}
