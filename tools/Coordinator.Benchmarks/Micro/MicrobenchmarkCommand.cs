using BenchmarkDotNet.Columns;
using BenchmarkDotNet.Configs;
using BenchmarkDotNet.Diagnosers;
using BenchmarkDotNet.Jobs;
using BenchmarkDotNet.Loggers;
using BenchmarkDotNet.Reports;
using BenchmarkDotNet.Running;
using BenchmarkDotNet.Toolchains.InProcess.Emit;

namespace Coordinator.Benchmarks.Micro;

/// <summary>Runs <see cref="CoreBenchmarks"/> in this process and deletes the artifacts afterward.</summary>
internal static class MicrobenchmarkCommand
{
    public static int Run()
    {
        string folder = Directory.CreateTempSubdirectory("coordinator-benchmark-").FullName;
        try
        {
            Summary summary = BenchmarkRunner.Run<CoreBenchmarks>(ManualConfig.CreateEmpty()
                .AddJob(Job.ShortRun.WithToolchain(InProcessEmitToolchain.Instance))
                .AddColumnProvider(DefaultColumnProviders.Instance)
                .AddDiagnoser(MemoryDiagnoser.Default)
                .AddLogger(ConsoleLogger.Default)
                .WithArtifactsPath(folder));
            return summary.HasCriticalValidationErrors || summary.Reports.Any(report => !report.Success) ? 1 : 0;
        }
        finally
        {
            Directory.Delete(folder, recursive: true);
        }
    }
}
