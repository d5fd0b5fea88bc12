using System.Diagnostics;
using System.Threading.Channels;

namespace Coordinator.Benchmarks.Locks;

/// <summary>A child process that runs a sample application, such as <see cref="LockBenchmarkApp"/>.</summary>
internal sealed class ApplicationProcess : IAsyncDisposable
{
    private static readonly TimeSpan MaxStart = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan MaxStop = TimeSpan.FromSeconds(10);

    private readonly Process _process;
    private readonly string _name;
    private readonly Channel<string> _said = Channel.CreateUnbounded<string>();
    private readonly TaskCompletionSource<long> _lost = new(TaskCreationOptions.RunContinuationsAsynchronously);

    private ApplicationProcess(Process process, string name)
    {
        _process = process;
        _name = name;
        Pid = process.Id;
        process.OutputDataReceived += (_, line) => Observe(line.Data);
        process.ErrorDataReceived += (_, line) =>
        {
            if (line.Data is { Length: > 0 } text)
                Console.Error.WriteLine(text);
        };
    }

    public int Pid { get; private set; }

    /// <summary>The line with which the application reported its start.</summary>
    public string FirstLine { get; private set; } = "";

    public bool HasExited => _process.HasExited;

    /// <summary>Completes with the timestamp at which the application learned that its lock was lost.</summary>
    public Task<long> LostAt => _lost.Task;

    public static Task<ApplicationProcess> StartAsync(string kind, string locks, PostgresPrimaryStandbyPair database) =>
        StartAsync([LockBenchmarkApp.Command, kind, locks, database.ConnectionString], database);

    /// <summary>Starts this program with the given arguments and waits for its first line of output.</summary>
    /// <param name="launcher">The command line of a program that runs this program as its only child, if any.</param>
    public static Task<ApplicationProcess> StartAsync(string[] arguments, PostgresPrimaryStandbyPair database, params string[] launcher) =>
        StartBuildAsync(program: null, arguments, database, launcher);

    /// <summary>Starts another build of this program, or this build if <paramref name="program"/> is null.</summary>
    public static async Task<ApplicationProcess> StartBuildAsync(
        string? program, string[] arguments, PostgresPrimaryStandbyPair database, params string[] launcher)
    {
        string host = Environment.ProcessPath!;
        string[] own = Path.GetFileNameWithoutExtension(host) == "dotnet" ? [host, typeof(LockBenchmarkApp).Assembly.Location] : [host];
        string[] command = [.. launcher, .. program is null ? own : ["dotnet", program], .. arguments];
        ProcessStartInfo start = new(command[0], command[1..])
        {
            // A web application watches its whole working directory, which would add to its CPU time.
            WorkingDirectory = Directory.CreateDirectory(Path.Combine(database.Folder, "empty")).FullName,
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        // Put temporary files in the database's folder, so that they are deleted even if the process is killed.
        start.Environment["TMPDIR"] = database.Folder;
        ApplicationProcess application = new(Process.Start(start)!, $"{program ?? own[^1]} {arguments[0]}");
        application._process.BeginOutputReadLine();
        application._process.BeginErrorReadLine();
        try
        {
            application.FirstLine = await application.ReadResponseAsync().WaitAsync(MaxStart);
            if (launcher.Length > 0)
                application.Pid = ProcessUsageReader.Tree(application.Pid)[1];
            return application;
        }
        catch
        {
            await application.DisposeAsync();
            throw;
        }
    }

    /// <summary>Sends a command to the application and waits for the response without a timeout.</summary>
    /// <returns>The application's response.</returns>
    public async Task<string> RequestAsync(string order)
    {
        await _process.StandardInput.WriteLineAsync(order);
        await _process.StandardInput.FlushAsync();
        return await ReadResponseAsync();
    }

    public Task SignalAsync(string signal) => ServerProcess.SignalAsync(Pid, signal);

    /// <summary>Kills the process and waits for its exit. A launcher must pass the kill on to its child.</summary>
    public Task KillAsync()
    {
        _process.Kill();
        return _process.WaitForExitAsync();
    }

    /// <summary>Stops the process, gracefully if possible, so that its locks do not affect the next trial.</summary>
    public async ValueTask DisposeAsync()
    {
        if (!_process.HasExited)
            _process.StandardInput.Close();
        using CancellationTokenSource timeout = new(MaxStop);
        await _process.WaitForExitAsync(timeout.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _process.Kill();
        await _process.WaitForExitAsync();
        _process.Dispose();
    }

    private async Task<string> ReadResponseAsync()
    {
        if (await _said.Reader.WaitToReadAsync())
            return await _said.Reader.ReadAsync();
        await _process.WaitForExitAsync();
        throw new ChannelClosedException(
            $"The application '{_name}' exited with code {_process.ExitCode} without responding. "
            + "If it is an older baseline, it might lack this benchmark. See tools/Coordinator.Benchmarks/README.md.");
    }

    private void Observe(string? line)
    {
        if (line == "lost")
            _lost.TrySetResult(Stopwatch.GetTimestamp());
        else if (line is not null)
            _said.Writer.TryWrite(line);
        else
            _said.Writer.TryComplete();
    }
}
