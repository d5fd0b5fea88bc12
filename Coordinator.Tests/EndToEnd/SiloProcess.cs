using System.Diagnostics;
using System.Net;
using System.Text;
using Coordinator.Installation.Postgres;
using SiloExit = Coordinator.Installation.ExitCode;

namespace Coordinator.Tests.EndToEnd;

/// <summary>
/// The built silo, run as a real process of its own process group. Disposing kills it; what it leaves, its
/// <see cref="SiloHome"/> removes.
/// </summary>
internal sealed class SiloProcess : IAsyncDisposable
{
    // A silo that takes ten seconds by its own clock ends by force, with another code. The rest is for a busy machine.
    private static readonly TimeSpan StopTimeMax = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);
    private static readonly HttpClient Http = new();

    private readonly HttpClient _http;
    private readonly Uri _address;
    private readonly Process _process;
    private readonly StringBuilder _output = new();
    private readonly List<(string Text, int Lines, TaskCompletionSource Seen)> _awaited = [];

    private SiloProcess(SiloHome home, SiloStart start, Process process)
    {
        Home = home;
        _http = start.Http ?? Http;
        _address = start.Address ?? home.Address;
        SharesPostgres = start.SharesPostgres;
        _process = process;
        process.OutputDataReceived += (_, line) => OnLine(line.Data);
        process.ErrorDataReceived += (_, line) => OnLine(line.Data);
    }

    public SiloHome Home { get; }

    /// <summary>Other silos use its PostgreSQL too, which ends with the last of them.</summary>
    public bool SharesPostgres { get; }

    public int Pid => _process.Id;

    public bool HasExited => _process.HasExited;

    /// <summary>Of one that has ended.</summary>
    public int ExitCode => _process.ExitCode;

    /// <summary>All that it has written so far, to both of its outputs.</summary>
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

    /// <summary>Where the silo was built, unless COORDINATOR_PUBLISHED names a folder that it was published to.</summary>
    public static string ProgramFolder =>
        Environment.GetEnvironmentVariable("COORDINATOR_PUBLISHED") is { Length: > 0 } published ? published : FolderOf("Coordinator.Silo");

    /// <summary>The folder that the build puts a program in, beside the one of these tests.</summary>
    public static string FolderOf(string project)
    {
        DirectoryInfo own = new(AppContext.BaseDirectory);
        return Path.Combine(own.Parent!.Parent!.FullName, project, own.Name);
    }

    public static SiloProcess Start(SiloHome home, params string[] args) => Start(home, new SiloStart(), args);

    /// <summary>Listens on the home's port and keeps its data in the home's folder, unless <paramref name="args"/> say otherwise.</summary>
    public static SiloProcess Start(SiloHome home, SiloStart start, params string[] args)
    {
        string program = Path.Combine(start.ProgramFolder ?? ProgramFolder, "Coordinator.Silo.dll");
        List<string> words = [.. start.Launcher, "dotnet", program, .. start.DefaultArgs(home), .. args];

        // setsid execs here: the process keeps its id, and leads a group that can be sent Ctrl-C as a terminal does.
        ProcessStartInfo info = new("setsid", words)
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            WorkingDirectory = home.Folder,
        };
        // Most of them live for seconds, in which .NET would compile anew what is used often: a third of their processor time.
        info.Environment["DOTNET_TieredPGO"] = "0";
        info.Environment["DOTNET_TC_CallCountThreshold"] = "3E8";
        // And a tenth more goes into keeping what it compiles read-only.
        info.Environment["DOTNET_EnableWriteXorExecute"] = "0";
        // Its memory is to be as everywhere.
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

    /// <summary>Ends when /health/ready is 200; throws, with the output, if the silo ends first.</summary>
    public async Task ReadyAsync()
    {
        using CancellationTokenSource timeout = new(Patience);
        while (!_process.HasExited && !timeout.IsCancellationRequested)
        {
            if (await GetStatusAsync("/health/ready") == HttpStatusCode.OK)
            {
                return;
            }

            await Task.Delay(20, CancellationToken.None);
        }

        throw new InvalidOperationException($"The silo did not get ready. It wrote:\n{Output}");
    }

    /// <summary>Null if nothing answers.</summary>
    public async Task<HttpStatusCode?> GetStatusAsync(string path)
    {
        try
        {
            using HttpResponseMessage answer = await _http.GetAsync(new Uri(_address, path));
            return answer.StatusCode;
        }
        catch (HttpRequestException)
        {
            return null;
        }
    }

    /// <summary>How many lines it has written with <paramref name="text"/> in them.</summary>
    public int LinesWith(string text) => Count(Output, text);

    /// <summary>Ends when it has written so many lines with <paramref name="text"/> in them.</summary>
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
            await seen.Task.WaitAsync(Patience);
        }
        catch (TimeoutException)
        {
            throw new InvalidOperationException($"The silo did not write \"{text}\", but:\n{Output}");
        }
    }

    /// <summary>To the silo alone.</summary>
    public void Signal(UnixSignal signal) => UnixSignals.Send(Pid, signal);

    /// <summary>To the silo and all that it has started in its process group, as Ctrl-C in a terminal is.</summary>
    public void SignalGroup(UnixSignal signal) => UnixSignals.Send(-Pid, signal);

    public async Task<int> ExitAsync()
    {
        using CancellationTokenSource timeout = new(Patience);
        await _process.WaitForExitAsync(timeout.Token);
        return _process.ExitCode;
    }

    /// <summary>Stops it in order and checks what every stop has to keep: in time, with code 0, and no PostgreSQL left.</summary>
    public async Task StopAsync(UnixSignal signal = UnixSignal.Terminate)
    {
        using Standstill standstill = new();
        long from = Stopwatch.GetTimestamp();
        SignalGroup(signal);
        int code = await ExitAsync();
        // Where the machine stood still, the silo's time may have run out.
        bool isExcused = code == (int)SiloExit.Forced && standstill.Longest > TimeSpan.FromSeconds(1);
        Assert.True(code == 0 || isExcused, $"It ended with {code}, and wrote:\n{Output}");
        Assert.True(Stopwatch.GetElapsedTime(from) < StopTimeMax, $"Stopping took {Stopwatch.GetElapsedTime(from)}.");
        using Postmaster? left = Home.FindPostmaster();
        Assert.True(SharesPostgres || left is null);
    }

    /// <summary>SIGKILL to the silo alone; its PostgreSQL lives on.</summary>
    public async Task KillAsync()
    {
        try
        {
            Signal(UnixSignal.Kill);
        }
        catch (InvalidOperationException) when (HasExited && ExitCode == (int)SiloExit.DeclaredDead)
        {
            // The other silos were quicker.
        }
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
