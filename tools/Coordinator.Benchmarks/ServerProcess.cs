using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using Coordinator.Peers;

namespace Coordinator.Benchmarks;

/// <summary>
/// A server process that a benchmark has started. It has its own process group, so Ctrl-C reaches only the benchmark,
/// which then stops its servers gracefully.
/// </summary>
internal sealed class ServerProcess : IAsyncDisposable
{
    private const int LinesKept = 20;
    private static readonly TimeSpan MaxStopTime = TimeSpan.FromSeconds(20);

    private readonly Process _process;
    private readonly Queue<string> _lines = new();

    private ServerProcess(Process process)
    {
        _process = process;
        process.OutputDataReceived += (_, line) => Keep(line.Data);
        process.ErrorDataReceived += (_, line) => Keep(line.Data);
    }

    public int Pid => _process.Id;

    public bool HasExited => _process.HasExited;

    /// <summary>The last lines that the process wrote to standard output and standard error.</summary>
    public string Output
    {
        get
        {
            lock (_lines)
                return string.Join('\n', _lines);
        }
    }

    /// <summary>Starts a server process.</summary>
    /// <param name="ownVariables">
    /// The prefixes of the environment variables that configure the server. The server does not inherit these variables
    /// from the benchmark process, because they would affect the measurement.
    /// </param>
    public static ServerProcess Start(string program, IEnumerable<string> arguments, params string[] ownVariables)
    {
        // setsid (from util-linux) calls exec here, so the process keeps its ID.
        ProcessStartInfo start = OperatingSystem.IsLinux()
            ? new ProcessStartInfo("setsid", [program, .. arguments])
            : new ProcessStartInfo(program, arguments);
        start.RedirectStandardOutput = true;
        start.RedirectStandardError = true;
        foreach (string name in start.Environment.Keys.ToList())
        {
            if (ownVariables.Any(prefix => name.StartsWith(prefix, StringComparison.OrdinalIgnoreCase)))
                start.Environment.Remove(name);
        }
        var server = new ServerProcess(new Process { StartInfo = start });
        server._process.Start();
        server._process.BeginOutputReadLine();
        server._process.BeginErrorReadLine();
        return server;
    }

    public static int FreePort()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        return ((IPEndPoint)listener.LocalEndpoint).Port;
    }

    public static async Task SignalAsync(int pid, string signal)
    {
        using Process kill = Process.Start("kill", ["-" + signal, $"{pid}"]);
        await kill.WaitForExitAsync();
    }

    /// <summary>Stops the process gracefully, and kills it if that takes too long.</summary>
    public async Task StopAsync()
    {
        if (_process.HasExited)
            return;
        await SignalAsync(_process.Id, "TERM");
        using var timeout = new CancellationTokenSource(MaxStopTime);
        try
        {
            await _process.WaitForExitAsync(timeout.Token);
        }
        catch (OperationCanceledException)
        {
            Console.Error.WriteLine($"Process {_process.Id} did not stop within {MaxStopTime.TotalSeconds} s. Killing it.");
            _process.KillTree();
            await _process.WaitForExitAsync();
        }
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        _process.Dispose();
    }

    private void Keep(string? line)
    {
        if (line is null)
            return;
        lock (_lines)
        {
            _lines.Enqueue(line);
            if (_lines.Count > LinesKept)
                _lines.Dequeue();
        }
    }
}
