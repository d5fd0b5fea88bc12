using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;

namespace Coordinator.Tests.Upgrade;

/// <summary>
/// A child process that runs <see cref="LoadProgram"/>, together with the events that it has reported. Disposing this
/// object kills the process.
/// </summary>
internal sealed class LoadProcess : IDisposable
{
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(2);

    private readonly Process _process;
    private readonly ConcurrentQueue<string[]> _reports = [];
    private readonly ConcurrentQueue<string> _log = [];

    /// <param name="assembly">
    /// The assembly that contains the program, which is either the test assembly or a build of an earlier release.
    /// </param>
    /// <param name="args">The arguments of <see cref="LoadProgram.RunAsync(string[])"/> that follow the ID.</param>
    public LoadProcess(string id, string assembly, string[] args)
    {
        Id = id;
        ProcessStartInfo info = new("dotnet", [assembly, "load", string.Join('\n', [id, .. args])])
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        // Reduce JIT recompilation, which costs more than it saves in this short-lived process.
        info.Environment["DOTNET_TieredPGO"] = "0";
        info.Environment["DOTNET_TC_CallCountThreshold"] = "3E8";
        _process = Process.Start(info)!;
        _process.OutputDataReceived += (_, line) => _reports.Enqueue(line.Data?.Split(' ') ?? [""]);
        _process.ErrorDataReceived += (_, line) => _log.Enqueue(line.Data ?? "");
        _process.BeginOutputReadLine();
        _process.BeginErrorReadLine();
    }

    public string Id { get; }

    public bool IsLeader => Reports("leads").Any();

    /// <summary>The counter values whose writes the cluster confirmed.</summary>
    public IEnumerable<long> Writes => Reports("wrote").Select(words => Number(words[1]));

    public IEnumerable<HeldInterval> Intervals => Reports("held")
        .Select(words => new HeldInterval(Id, words[1], bool.Parse(words[2]), Number(words[3]), Number(words[4]), Number(words[5])));

    /// <summary>
    /// Waits until the program has completed one full round of operations that started after this call.
    /// </summary>
    public Task ProgressAsync()
    {
        int before = Reports("round").Count();
        return UntilAsync(() => Reports("round").Count() >= before + 2, "made progress");
    }

    /// <summary>Sends a command to the process and waits for its response.</summary>
    /// <param name="command"><c>describe</c> or <c>confirm LEVEL</c>.</param>
    /// <returns>The upgrade status after the command.</returns>
    public async Task<(int Level, int Possible, bool CanGoBack)> RunAsync(string command)
    {
        int before = Reports("level").Count();
        await _process.StandardInput.WriteLineAsync(command);
        await UntilAsync(() => Reports("level").Count() > before, $"responded to '{command}'");
        string[] words = Reports("level").Last();
        return ((int)Number(words[1]), (int)Number(words[2]), bool.Parse(words[3]));
    }

    public async Task StopAsync()
    {
        _process.StandardInput.Close();
        await _process.WaitForExitAsync().WaitAsync(Timeout);
        Assert.True(_process.ExitCode == 0, Describe($"exited with code {_process.ExitCode}"));
    }

    public Task UntilAsync(Func<bool> condition, string expected) => TestWaits.UntilAsync(
        async () =>
        {
            if (condition())
                return true;
            if (_process.HasExited)
            {
                await StopAsync();
                Assert.Fail(Describe($"has not {expected}"));
            }
            return false;
        },
        () => Describe($"has not {expected}"));

    public void Dispose()
    {
        _process.Kill();
        _process.Dispose();
    }

    private static long Number(string text) => long.Parse(text, CultureInfo.InvariantCulture);

    private IEnumerable<string[]> Reports(string kind) => _reports.Where(words => words[0] == kind);

    private string Describe(string problem) => $"Process {Id} {problem}. Its log:\n{string.Join('\n', _log)}";
}

/// <summary>
/// The interval, in <see cref="Stopwatch"/> timestamps, during which a process held a lock or other resource.
/// </summary>
internal sealed record HeldInterval(string Holder, string Name, bool IsShared, long Token, long From, long To);
