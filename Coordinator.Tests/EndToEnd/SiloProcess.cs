using System.Diagnostics;
using System.Net;
using System.Text;
using Coordinator.Installation.Postgres;
using SiloExit = Coordinator.Peers.Startup.ExitCode;

namespace Coordinator.Tests.EndToEnd;

/// <summary>
/// Runs the built server as a real process in its own process group. Disposing this object kills the process. The
/// <see cref="TestSiloFolder"/> of the server removes any files and processes that remain.
/// </summary>
internal sealed class SiloProcess : IAsyncDisposable
{
    // If a graceful shutdown takes more than ten seconds, the server forces its exit with a different exit code. The
    // other 20 seconds are a margin for a busy machine.
    private static readonly TimeSpan MaxStopTime = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(60);
    private static readonly HttpClient Http = new();

    private readonly HttpClient _http;
    private readonly Uri _address;
    private readonly Process _process;
    private readonly StringBuilder _output = new();
    private readonly List<(string Text, int Lines, TaskCompletionSource Seen)> _awaited = [];

    private SiloProcess(TestSiloFolder home, SiloStartOptions start, Process process)
    {
        Home = home;
        _http = start.Http ?? Http;
        _address = start.Address ?? home.Address;
        SharesPostgres = start.SharesPostgres;
        _process = process;
        process.OutputDataReceived += (_, line) => OnLine(line.Data);
        process.ErrorDataReceived += (_, line) => OnLine(line.Data);
    }

    public TestSiloFolder Home { get; }

    /// <summary>
    /// Whether other servers also use this server's PostgreSQL. A shared PostgreSQL keeps running until the last of
    /// those servers stops.
    /// </summary>
    public bool SharesPostgres { get; }

    public int Pid => _process.Id;

    public bool HasExited => _process.HasExited;

    /// <summary>The exit code. It is available only after the process has exited.</summary>
    public int ExitCode => _process.ExitCode;

    /// <summary>Everything that the process has written to standard output and standard error so far.</summary>
    public string Output
    {
        get
        {
            lock (_output)
            {
                return _output.ToString();
            }
        }
    }

    /// <summary>
    /// The build output folder of the server, or the publish folder that COORDINATOR_PUBLISHED names.
    /// </summary>
    public static string ProgramFolder =>
        Environment.GetEnvironmentVariable("COORDINATOR_PUBLISHED") is { Length: > 0 } published ? published : FolderOf("Coordinator.Silo");

    /// <summary>
    /// Returns the build output folder of a project, which is next to the output folder of the tests.
    /// </summary>
    public static string FolderOf(string project)
    {
        DirectoryInfo own = new(AppContext.BaseDirectory);
        return Path.Combine(own.Parent!.Parent!.FullName, project, own.Name);
    }

    public static SiloProcess Start(TestSiloFolder home, params string[] args) => Start(home, new SiloStartOptions(), args);

    /// <summary>
    /// Starts a server that uses the port and data directory of <paramref name="home"/>, unless <paramref name="args"/>
    /// override them.
    /// </summary>
    public static SiloProcess Start(TestSiloFolder home, SiloStartOptions start, params string[] args)
    {
        string program = Path.Combine(start.ProgramFolder ?? ProgramFolder, "Coordinator.Silo.dll");
        List<string> words = [.. start.Launcher, "dotnet", program, .. start.DefaultArgs(home), .. args];

        // setsid replaces itself with the server, so the process id stays the same. The server then has its own process
        // group, which tests can signal as Ctrl-C in a terminal does.
        ProcessStartInfo info = new("setsid", words)
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            WorkingDirectory = home.Folder,
        };
        // Most test servers live only seconds. Recompiling hot methods would use a third of their CPU time.
        info.Environment["DOTNET_TieredPGO"] = "0";
        info.Environment["DOTNET_TC_CallCountThreshold"] = "3E8";
        // Write-protecting JIT-compiled code would use another tenth of the server's CPU time.
        info.Environment["DOTNET_EnableWriteXorExecute"] = "0";
        // The server must use the default GC settings.
        info.Environment.Remove("DOTNET_GCgen0size");
        foreach ((string name, string value) in start.Environment)
        {
            info.Environment[name] = value;
        }

        SiloProcess silo = new(home, start, new Process { StartInfo = info });
        silo._process.Start();
        silo._process.BeginOutputReadLine();
        silo._process.BeginErrorReadLine();
        return silo;
    }

    /// <summary>
    /// Waits until /health/ready returns 200. Throws with the server's output if the server exits first.
    /// </summary>
    public async Task ReadyAsync()
    {
        using CancellationTokenSource timeout = new(WaitTimeout);
        while (!_process.HasExited && !timeout.IsCancellationRequested)
        {
            if (await GetStatusAsync("/health/ready") == HttpStatusCode.OK)
            {
                return;
            }

            await Task.Delay(20, CancellationToken.None);
        }

        if (_process.HasExited)
            throw new InvalidOperationException($"The silo exited before it was ready. It wrote:\n{Output}");
        throw new TimeoutException($"The silo did not get ready. It wrote:\n{Output}");
    }

    /// <summary>
    /// Returns the HTTP status code for a path, or <see langword="null"/> if the server does not respond.
    /// </summary>
    public async Task<HttpStatusCode?> GetStatusAsync(string path)
    {
        try
        {
            using HttpResponseMessage response = await _http.GetAsync(new Uri(_address, path));
            return response.StatusCode;
        }
        catch (HttpRequestException)
        {
            return null;
        }
    }

    /// <summary>Returns the number of output lines that contain <paramref name="text"/>.</summary>
    public int LinesWith(string text) => Count(Output, text);

    /// <summary>
    /// Waits until the server has written the given number of lines that contain <paramref name="text"/>.
    /// </summary>
    public async Task WroteAsync(string text, int lines = 1)
    {
        TaskCompletionSource seen = new(TaskCreationOptions.RunContinuationsAsynchronously);
        lock (_output)
        {
            if (Count(_output.ToString(), text) >= lines)
            {
                return;
            }

            _awaited.Add((text, lines, seen));
        }

        try
        {
            await seen.Task.WaitAsync(WaitTimeout);
        }
        catch (TimeoutException)
        {
            throw new TimeoutException($"The silo did not write \"{text}\", but:\n{Output}");
        }
    }

    /// <summary>Sends a signal to the server process only.</summary>
    public void Signal(UnixSignal signal) => UnixSignals.Send(Pid, signal);

    /// <summary>Sends a signal to the server's whole process group, as Ctrl-C in a terminal does.</summary>
    public void SignalGroup(UnixSignal signal) => UnixSignals.Send(-Pid, signal);

    public async Task<int> ExitAsync()
    {
        using CancellationTokenSource timeout = new(WaitTimeout);
        await _process.WaitForExitAsync(timeout.Token);
        return _process.ExitCode;
    }

    /// <summary>
    /// Stops the server gracefully, and asserts that it exits in time with code 0 and leaves no PostgreSQL running.
    /// </summary>
    public async Task StopAsync(UnixSignal signal = UnixSignal.Terminate)
    {
        using SimulatedStall stall = new();
        long from = Stopwatch.GetTimestamp();
        SignalGroup(signal);
        int code = await ExitAsync();
        string exited = $"The server exited with code {code}. Output:\n{Output}";
        Assert.True((SiloExit)code is SiloExit.Stopped or SiloExit.Forced, exited);
        // If the machine stalled, the server's shutdown timeout may have expired.
        bool isExcused = code == (int)SiloExit.Forced && stall.Longest > TimeSpan.FromSeconds(1);
        TimingAssert.True(code == 0 || isExcused, exited);
        TimingAssert.True(Stopwatch.GetElapsedTime(from) < MaxStopTime, $"Stopping took {Stopwatch.GetElapsedTime(from)}.");
        using Postmaster? left = Home.FindPostmaster();
        Assert.True(SharesPostgres || left is null);
    }

    /// <summary>Sends SIGKILL to the server process only. Its PostgreSQL keeps running.</summary>
    public async Task KillAsync()
    {
        Signal(UnixSignal.Kill);
        await ExitAsync();
    }

    public async ValueTask DisposeAsync()
    {
        if (!_process.HasExited)
        {
            await KillAsync();
        }

        _process.Dispose();
    }

    private static int Count(string output, string text) =>
        output.Split('\n').Count(line => line.Contains(text, StringComparison.Ordinal));

    private void OnLine(string? line)
    {
        lock (_output)
        {
            _output.Append(line).Append('\n');
            foreach ((string text, int lines, TaskCompletionSource seen) in _awaited)
            {
                if (Count(_output.ToString(), text) >= lines)
                {
                    seen.TrySetResult();
                }
            }
        }
    }
}
