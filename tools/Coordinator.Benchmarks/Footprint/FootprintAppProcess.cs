using System.Diagnostics;
using System.Globalization;
using Coordinator.Benchmarks.Locks;

namespace Coordinator.Benchmarks.Footprint;

/// <summary>A running <see cref="FootprintBenchmarkApp"/>.</summary>
/// <param name="Name">The application name of its database connections.</param>
internal sealed record FootprintAppProcess(string Name, ApplicationProcess Process)
{
    public async Task<ResourceUsage> ReadUsageAsync(PostgresActivityMonitor server)
    {
        long spans = long.Parse(await Process.RequestAsync("spans"), CultureInfo.InvariantCulture);
        return new ResourceUsage(
            Stopwatch.GetElapsedTime(0), server.CountStatements(Name), spans, ProcessUsageReader.Of([Process.Pid]),
            ProcessUsageReader.OfTieredCompiler(Process.Pid), ProcessUsageReader.ResidentBytes(Process.Pid), ProcessUsageReader.PrivateBytes(Process.Pid));
    }
}

/// <summary>The counters and the memory of an instance at one time.</summary>
/// <param name="Recompiling">
/// The part of <paramref name="Cpu"/> in which the JIT compiler optimized methods. That work ends after a few minutes.
/// </param>
internal sealed record ResourceUsage(TimeSpan At, long Statements, long Spans, TimeSpan Cpu, TimeSpan Recompiling, long ResidentBytes, long PrivateBytes);
