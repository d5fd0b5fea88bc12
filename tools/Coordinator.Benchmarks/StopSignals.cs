using System.Runtime.InteropServices;

namespace Coordinator.Benchmarks;

/// <summary>
/// Stops a benchmark gracefully on Ctrl-C and similar signals. The servers that a benchmark starts have their own
/// process groups and do not receive the signal. Without this class, they would keep running and their data would not
/// be deleted.
/// </summary>
internal static class StopSignals
{
    // The conventional exit code after Ctrl-C.
    private const int ExitCode = 130;

    /// <summary>Runs a benchmark with a token that is canceled by a stop signal.</summary>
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
            Console.Error.WriteLine("\nCanceled. The servers have been stopped.");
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
