using System.Diagnostics;
using System.Globalization;
using Coordinator.Benchmarks.Locks;

namespace Coordinator.Benchmarks.Footprint;

/// <summary>A running <see cref="FootprintApplication"/>.</summary>
/// <param name="Name">The application name of its database connections.</param>
internal sealed record Instance(string Name, ApplicationProcess Process)
{
    public async Task<Usage> ReadUsageAsync(ServerActivity server)
    {
        long spans = long.Parse(await Process.RequestAsync("spans"), CultureInfo.InvariantCulture);
        return new Usage(
            Stopwatch.GetElapsedTime(0), server.CountStatements(Name), spans, ProcessTimes.Of([Process.Pid]),
            ProcessTimes.OfTieredCompiler(Process.Pid), ProcessTimes.ResidentBytes(Process.Pid), ProcessTimes.PrivateBytes(Process.Pid));
    }
}

/// <summary>The counters and the memory of an instance at one time.</summary>
/// <param name="Recompiling">
/// The part of <paramref name="Cpu"/> in which the JIT compiler optimized methods. That work ends after a few minutes.
/// </param>
internal sealed record Usage(TimeSpan At, long Statements, long Spans, TimeSpan Cpu, TimeSpan Recompiling, long ResidentBytes, long PrivateBytes);
