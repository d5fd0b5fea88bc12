using System.ComponentModel;
using System.Diagnostics;

namespace Coordinator.Control;

/// <summary>
/// Runs a command while a grant is held. The command is killed when the grant is lost. On Linux and Windows, it is also
/// killed when coordctl exits for any reason.
/// </summary>
internal static class HeldProcess
{
    // env searches only PATH. .NET searches the current folder first, which may contain an untrusted file with that
    // name.
    private const string Env = "/usr/bin/env";

    private const UnixFileMode Executable = UnixFileMode.UserExecute | UnixFileMode.GroupExecute | UnixFileMode.OtherExecute;

    // Restores the default SIGPIPE handling with coreutils. .NET ignores SIGPIPE, and child processes would inherit
    // that.
    private static readonly string[] EndsWithItsPipe = [Env, "--default-signal=PIPE"];

    // Uses util-linux to make the kernel kill the command when the thread that started it exits.
    private static readonly string[] BoundToParent = ["setpriv", "--pdeathsig", "KILL", "--"];

    private static readonly TimeSpan ReapInterval = TimeSpan.FromSeconds(30);

    /// <summary>Enough time for a signal to reach its handler, even on a busy machine.</summary>
    private static readonly TimeSpan SignalDelay = TimeSpan.FromSeconds(1);

    /// <summary>Runs the command.</summary>
    /// <param name="lost">Kills the command when canceled.</param>
    /// <returns>The command's exit code, or null if the command was not found or could not be started.</returns>
    public static Task<int?> RunAsync(
        IReadOnlyList<string> command, IReadOnlyDictionary<string, string> variables, Signals signals, CancellationToken lost)
    {
        TaskCompletionSource<int?> ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
        // Use a dedicated thread that lives as long as the command, because the kernel kills the command when this
        // thread exits.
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
        // Detect a missing command here. A wrapper would report it with an exit code that the command could also
        // return.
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
        // The command may have exited because of a signal to the whole process group, such as Ctrl-C, that has not
        // reached this process's handler yet.
        if (signals.Received == 0 && !lost.IsCancellationRequested && family.StartedBy(process.Id, []).Count > 0)
            lost.WaitHandle.WaitOne(SignalDelay);
        WaitForOthers(signals, family, lost);
        signals.TakeBack();
        if (!lost.IsCancellationRequested)
            return process.ExitCode;
        family.KillAll(process.Id);
        return ExitCode.Killed;
    }

    /// <summary>
    /// Waits for the signaled descendants to exit. The grant must be held until then, so that the next holder does not
    /// overlap with them.
    /// </summary>
    private static void WaitForOthers(Signals signals, ProcessFamily family, CancellationToken lost)
    {
        int received = signals.Received;
        IReadOnlyList<StartedProcess> left = signals.FindLeft();
        while (left.Count > 0 && !lost.WaitHandle.WaitOne(family.LookInterval))
        {
            left = family.Living(left);
            // They may have started other processes in the meantime.
            if (left.Count == 0)
                left = signals.FindLeft();
            // On a repeated signal, show the user which processes are still running.
            if (signals.Received > received && left.Count > 0)
            {
                received = signals.Received;
                Console.Error.WriteLine($"coordctl: waiting for these processes to exit before releasing: {string.Join(", ", left.Select(one => one.Id))}.");
            }
        }
    }

    /// <summary>Resolves the command as a shell would. Returns null if it is not found.</summary>
    private static string? PathOf(string command)
    {
        if (OperatingSystem.IsWindows())
            return command;
        if (command.Contains('/', StringComparison.Ordinal))
        {
            if (Path.Exists(command))
                return Path.GetFullPath(command);
            Console.Error.WriteLine($"coordctl: cannot run {command}: the file does not exist.");
            return null;
        }
        foreach (string folder in (Environment.GetEnvironmentVariable("PATH") ?? "/usr/bin:/bin").Split(':'))
        {
            string place = Path.GetFullPath(Path.Combine(folder, command));
            if (File.Exists(place) && (File.GetUnixFileMode(place) & Executable) != 0)
                return place;
        }
        Console.Error.WriteLine($"coordctl: cannot run {command}: it was not found in PATH.");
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
            Console.Error.WriteLine($"coordctl: cannot run {command[0]}: {e.Message}");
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
            // The command or one of its children has already exited. The exit code reports the outcome.
            if (!process.HasExited)
                Console.Error.WriteLine($"coordctl: failed to kill the command: {e.Message}");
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
