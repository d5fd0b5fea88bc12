using System.Diagnostics;
using System.Globalization;
using Coordinator.Benchmarks.Compare;

namespace Coordinator.Benchmarks.Rivals;

/// <summary>
/// A child process that runs benchmark rows through another system's own client library, which is not a .NET library.
/// </summary>
/// <remarks>
/// The process receives the servers' addresses and the number of clients as arguments, and writes <c>ready</c>. For
/// each input line <c>ROW WORKERS CLIENTS VALUE-BYTES MILLISECONDS</c>, it runs the row and writes
/// <c>COMPLETED FAILED SECONDS P50 P99 P99.9</c>, with latencies in milliseconds.
/// </remarks>
internal sealed class ExternalClientDriver : IDisposable
{
    private readonly Process _process;
    private readonly MeasuredProcessSet _servers;

    private ExternalClientDriver(Process process, MeasuredProcessSet servers) => (_process, _servers) = (process, servers);

    public static async Task<ExternalClientDriver> StartAsync(
        string[] command, IEnumerable<string> addresses, MeasuredProcessSet servers, CancellationToken cancellationToken)
    {
        ProcessStartInfo start = new(command[0], [.. command[1..], string.Join(',', addresses), $"{BenchmarkCase.MaxConnections}"])
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
        };
        ExternalClientDriver driver = new(Process.Start(start)!, servers);
        try
        {
            await driver.ReadLineAsync(cancellationToken);
            return driver;
        }
        catch
        {
            driver.Dispose();
            throw;
        }
    }

    /// <summary>Returns the path of a driver's source file, which the build copies next to the program.</summary>
    public static string SourceOf(string file) => Path.Combine(AppContext.BaseDirectory, "Rivals", file);

    /// <summary>Measures one row, without a warm-up.</summary>
    public Task<BenchmarkTargetResult> MeasureAsync(BenchmarkCase row, TimeSpan duration, CancellationToken cancellationToken) => WorkloadRunner.ObserveAsync(
        () => [_servers, new MeasuredProcessSet("client", [[_process.Id]])],
        async () =>
        {
            await _process.StandardInput.WriteLineAsync($"{row.Name} {row.Workers} {row.Connections} {row.ValueBytes} {(int)duration.TotalMilliseconds}");
            double[] numbers = [.. (await ReadLineAsync(cancellationToken)).Split(' ').Select(word => double.Parse(word, CultureInfo.InvariantCulture))];
            return new MeasurementSample(numbers[0], numbers[1], numbers[2], numbers[3], numbers[4], numbers[5]);
        },
        cancellationToken);

    public void Dispose()
    {
        _process.Kill();
        _process.WaitForExit();
        _process.Dispose();
    }

    private async Task<string> ReadLineAsync(CancellationToken cancellationToken) =>
        await _process.StandardOutput.ReadLineAsync(cancellationToken)
            ?? throw new InvalidOperationException($"{_process.StartInfo.FileName} exited. Its error output precedes this message.");
}
