using System.ComponentModel;
using System.Diagnostics;

namespace Coordinator.Control;

/// <summary>
/// Runs a command for as long as something is held. Invariant: when the holding is lost, the command is ended; on Linux and Windows also when
/// this program is, whatever ends it.
/// </summary>
internal static class HeldProcess
{
    // Looks for what it runs in PATH alone. .NET looks into the current folder first, where anybody's file may have that name.
    private const string Env = "/usr/bin/env";

    private const UnixFileMode Executable = UnixFileMode.UserExecute | UnixFileMode.GroupExecute | UnixFileMode.OtherExecute;

    // Of coreutils: .NET ignores broken pipes, and what it starts would inherit that.
    private static readonly string[] EndsWithItsPipe = [Env, "--default-signal=PIPE"];

    // Of util-linux: makes the kernel kill the command when the thread that started it is gone.
    private static readonly string[] BoundToParent = ["setpriv", "--pdeathsig", "KILL", "--"];

    private static readonly TimeSpan ReapInterval = TimeSpan.FromSeconds(30);

    /// <summary>Within it a signal has come to its handler, on a busy machine too.</summary>
    private static readonly TimeSpan SignalDelay = TimeSpan.FromSeconds(1);

    /// <param name="lost">Kills the command.</param>
    /// <returns>The command's exit code; null: there is no such command, and nothing was run.</returns>
    public static Task<int?> RunAsync(
        IReadOnlyList<string> command, IReadOnlyDictionary<string, string> variables, Signals signals, CancellationToken lost)
    {
        TaskCompletionSource<int?> ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
        // A thread of its own, which lives as long as the command: see above.
        new Thread(() =>
        {
            try
            {
                ended.SetResult(Run(command, variables, signals, lost));
            }
            catch (Exception e)
            {
                ended.SetException(e);
            }
        })
        { IsBackground = true }.Start();
        return ended.Task;
    }

    private static int? Run(
        IReadOnlyList<string> command, IReadOnlyDictionary<string, string> variables, Signals signals, CancellationToken lost)
    {
        // A wrapper would say so too, but by an exit code that the command may have as well.
        if (PathOf(command[0]) is not { } program)
            return null;
        string[][] wrappers = OperatingSystem.IsLinux() ? [[.. EndsWithItsPipe, .. BoundToParent], [Env, .. BoundToParent]] : [];
        string[]? wrapper = wrappers.FirstOrDefault(CanRun);
        using ProcessFamily family = ProcessFamily.Begin();
        using Process? process = Start(wrapper is null ? [program, .. command.Skip(1)] : [.. wrapper, .. command], variables);
        if (process is null)
            return null;
        signals.PassTo(process.Id, family);
        using (lost.Register(() => Kill(process)))
        {
            while (!process.WaitForExit(ReapInterval))
                family.Reap(process.Id);
        }
        // What ends the command may be a signal to all, as a terminal sends it, which has not come to its handler here yet.
        if (signals.Received == 0 && !lost.IsCancellationRequested && family.StartedBy(process.Id, []).Count > 0)
            lost.WaitHandle.WaitOne(SignalDelay);
        WaitForOthers(signals, family, lost);
        signals.TakeBack();
        if (!lost.IsCancellationRequested)
            return process.ExitCode;
        family.KillAll(process.Id);
        return ExitCode.Killed;
    }

    /// <summary>What was told to stop may take its time: until all of it has ended, nobody else is to begin.</summary>
    private static void WaitForOthers(Signals signals, ProcessFamily family, CancellationToken lost)
    {
        int received = signals.Received;
        IReadOnlyList<StartedProcess> left = signals.FindLeft();
        while (left.Count > 0 && !lost.WaitHandle.WaitOne(family.LookInterval))
        {
            left = family.Living(left);
            // Meanwhile they may have started others.
            if (left.Count == 0)
                left = signals.FindLeft();
            // Whoever asks again wants to know what it waits for.
            if (signals.Received > received && left.Count > 0)
            {
                received = signals.Received;
                Console.Error.WriteLine($"coordctl: it is held until these have ended too: process {string.Join(", ", left.Select(one => one.Id))}.");
            }
        }
    }

    /// <summary>Where a shell finds it; null: nowhere.</summary>
    private static string? PathOf(string command)
    {
        if (OperatingSystem.IsWindows())
            return command;
        if (command.Contains('/', StringComparison.Ordinal))
        {
            if (Path.Exists(command))
                return Path.GetFullPath(command);
            Console.Error.WriteLine($"coordctl: {command} cannot be run: there is no such file.");
            return null;
        }
        foreach (string folder in (Environment.GetEnvironmentVariable("PATH") ?? "/usr/bin:/bin").Split(':'))
        {
            string place = Path.GetFullPath(Path.Combine(folder, command));
            if (File.Exists(place) && (File.GetUnixFileMode(place) & Executable) != 0)
                return place;
        }
        Console.Error.WriteLine($"coordctl: {command} cannot be run: it is in no folder of PATH.");
        return null;
    }

    private static Process? Start(IReadOnlyList<string> command, IReadOnlyDictionary<string, string> variables)
    {
        ProcessStartInfo start = new(command[0], command.Skip(1)) { UseShellExecute = false };
        foreach ((string name, string value) in variables)
            start.Environment[name] = value;
        try
        {
            return Process.Start(start);
        }
        catch (Win32Exception e)
        {
            Console.Error.WriteLine($"coordctl: {command[0]} cannot be run: {e.Message}");
            return null;
        }
    }

    private static void Kill(Process process)
    {
        try
        {
            process.Kill(entireProcessTree: true);
        }
        catch (Exception e) when (e is InvalidOperationException or Win32Exception or AggregateException)
        {
            // It has ended by itself, or a child of it has; what is left is told by the exit code.
            if (!process.HasExited)
                Console.Error.WriteLine($"coordctl: the command could not be ended: {e.Message}");
        }
    }

    private static bool CanRun(string[] wrapper)
    {
        try
        {
            using Process? probe = Process.Start(new ProcessStartInfo(wrapper[0], [.. wrapper.Skip(1), "true"]) { RedirectStandardError = true });
            probe!.WaitForExit();
            return probe.ExitCode == 0;
        }
        catch (Win32Exception)
        {
            return false;
        }
    }
}
