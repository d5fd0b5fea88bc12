using System.Runtime.InteropServices;

namespace Coordinator.Benchmarks;

/// <summary>
/// Ctrl-C and the like end a benchmark in order: its servers lead process groups of their own, and would stay behind with their data.
/// </summary>
internal static class StopSignals
{
    // What a shell expects of a program that Ctrl-C has ended.
    private const int ExitCode = 130;

    /// <returns>The exit code.</returns>
    public static async Task<int> RunAsync(Func<CancellationToken, Task<int>> benchmark)
    {
        using CancellationTokenSource stopped = new();
        PosixSignalRegistration[] registrations =
        [
            .. new[] { PosixSignal.SIGINT, PosixSignal.SIGTERM, PosixSignal.SIGHUP }.Select(signal => PosixSignalRegistration.Create(signal, context =>
            {
                context.Cancel = true;
                stopped.Cancel();
            })),
        ];
        try
        {
            return await benchmark(stopped.Token);
        }
        catch (Exception) when (stopped.IsCancellationRequested)
        {
            Console.Error.WriteLine("\nStopped; the servers are gone.");
            return ExitCode;
        }
        finally
        {
            Array.ForEach(registrations, registration => registration.Dispose());
        }
    }

    public static Task<int> RunAsync(Func<CancellationToken, Task> benchmark) => RunAsync(async stopped =>
    {
        await benchmark(stopped);
        return 0;
    });
}
