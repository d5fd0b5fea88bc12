using System.CommandLine;
using System.Globalization;
using Coordinator.Client;
using Coordinator.Control.Cluster;

namespace Coordinator.Control.Locks;

/// <summary>
/// The "lock" and "elect" commands, which run a child process while coordctl holds a lock or the leadership of an
/// election.
/// </summary>
internal static class LockAndElectCommands
{
    public const string NameVariable = "COORDINATOR_NAME";
    public const string FencingTokenVariable = "COORDINATOR_FENCING_TOKEN";
    public const string FencingFloorVariable = "COORDINATOR_FENCING_FLOOR";
    public const string Lock = "lock";
    public const string Elect = "elect";

    public static Command BuildLock()
    {
        Held held = new();
        Option<bool> shared = new("--shared") { Description = "Runs concurrently with other --shared commands. A command without --shared runs alone." };
        Option<int?> limit = new("--limit")
        {
            Description = "Uses a semaphore instead of a lock, and allows this many commands at a time.",
            HelpName = "number",
        };
        Option<TimeSpan?> atLeast = CommandLineDurationFormat.Option("--at-least",
            "The minimum time to hold the lock, even if the command exits sooner. "
            + "Use it when several machines start a task together and only one should run it. With this option, --wait defaults to 0.");
        Command command = new(
            Lock, $"Runs a command while holding a lock, and kills the command if the lock is lost. "
                + $"The command's environment contains {NameVariable}, {FencingTokenVariable} and {FencingFloorVariable}. "
                + $"To stop it from another terminal or program, send SIGTERM. SIGINT is treated as Ctrl-C, which the command "
                + $"is assumed to have received already. Exit codes: the command's own; 124: not acquired in time; 125: "
                + $"not run; 127: command not found; 137: the lock was lost.")
        {
            held.Name, held.CommandLine, held.Wait, held.Ttl, held.Label, shared, limit, atLeast,
        };
        command.SetAction((parsed, cancelled) => RunAsync(parsed, held, async (client, options) =>
        {
            string name = parsed.GetRequiredValue(held.Name);
            options = options with { AtLeastFor = parsed.GetValue(atLeast) ?? TimeSpan.Zero };
            if (parsed.GetValue(limit) is { } permits)
            {
                return parsed.GetValue(shared)
                    ? throw new ArgumentException("--shared and --limit cannot be used together.")
                    : await client.Semaphores.AcquireAsync(name, permits, 1, options, cancelled);
            }
            return parsed.GetValue(shared)
                ? await client.ReaderWriterLocks.AcquireReadLockAsync(name, options, cancelled)
                : await client.Locks.AcquireAsync(name, options, cancelled);
        }, parsed.GetValue(atLeast) is null ? null : TimeSpan.Zero, cancelled));
        return command;
    }

    public static Command BuildElect()
    {
        Held held = new();
        Option<string> value = new("--value")
        {
            Description = "The value that the leader publishes, such as its address.",
            DefaultValueFactory = _ => Environment.MachineName,
        };
        Command command =
            new(Elect, "Campaigns in an election, runs a command while it is the leader, and kills the command if leadership is lost. "
                + "If a release or handover is requested, sends SIGTERM to the command, resigns after it has exited, and exits with 143. "
                + "The environment and the other exit codes are the same as for lock.")
        {
            held.Name, held.CommandLine, held.Wait, held.Ttl, held.Label, value,
        };
        command.SetAction((parsed, cancelled) => RunAsync(parsed, held, async (client, options) =>
            await client.Elections.CampaignAsync(
                parsed.GetRequiredValue(held.Name), parsed.GetRequiredValue(value), options, cancelled), usualWait: null, cancelled));
        return command;
    }

    /// <summary>Acquires the lock, semaphore or leadership, and then runs the child process.</summary>
    /// <param name="usualWait">The wait time if --wait is omitted, or null to wait without limit.</param>
    private static async Task<int> RunAsync(
        ParseResult parsed, Held held, Func<CoordinatorClient, AcquireOptions, Task<HoldingHandle>> acquire,
        TimeSpan? usualWait, CancellationToken cancelled)
    {
        using LockLossReasonDetector whyLost = new();
        await using CoordinatorClient client = GlobalOptions.Open(parsed, parsed.GetValue(held.Ttl), whyLost);
        TimeSpan wait = parsed.GetValue(held.Wait) ?? usualWait ?? Timeout.InfiniteTimeSpan;
        // A single attempt has a short timeout, which a new process on a busy machine would spend on connecting.
        if (wait == TimeSpan.Zero)
            await client.Cluster.CountGroupsAsync(cancelled);
        Task<HoldingHandle> acquiring = acquire(client, held.OptionsOf(parsed, wait));
        await EndGracePeriodCommand.ExplainWaitAsync(client, parsed.GetRequiredValue(held.Name), acquiring);
        await using HoldingHandle handle = await acquiring;
        return await RunChildAsync(parsed.GetRequiredValue(held.CommandLine), handle, CommandInvocation.SignalsOf(parsed), whyLost);
    }

    /// <summary>Runs the child process. A leader stops on request, but a command under a lock can finish.</summary>
    private static async Task<int> RunChildAsync(string[] command, HoldingHandle handle, StopSignalHandler signals, LockLossReasonDetector whyLost)
    {
        CancellationToken resignation = handle is LeadershipHandle ? handle.ReleaseRequested : CancellationToken.None;

        // A SIGTERM before the start of the process would have no recipient.
        int? code = await GuardedChildProcess.RunAsync(
            command, VariablesOf(handle), signals, started: () => resignation.Register(signals.StopChild), handle.LostToken);
        if (code is null)
        {
            handle.LeaveUnused();
            return ExitCode.NotFound;
        }

        if (code == ExitCode.Killed && handle.LostToken.IsCancellationRequested)
        {
            await ReportLossAsync(whyLost);
            return ExitCode.Killed;
        }

        if (!resignation.IsCancellationRequested)
            return code.Value;

        Console.Error.WriteLine($"coordctl: the leader was asked to resign, so the command was stopped. {handle.ReleaseReason}".TrimEnd());
        return ExitCode.Resigned;
    }

    public static Task ReportLossAsync(LockLossReasonDetector why) =>
        Console.Error.WriteLineAsync($"coordctl: the lock or leadership was lost, so the command was killed. {why.Text}".TrimEnd());

    /// <summary>
    /// Returns the environment variables that pass the lock name and fencing token to the child process.
    /// </summary>
    public static Dictionary<string, string> VariablesOf(HoldingHandle handle) => new()
    {
        [NameVariable] = handle.Name,
        [FencingTokenVariable] = handle.FencingToken.ToString(CultureInfo.InvariantCulture),
        [FencingFloorVariable] = handle.Floor.ToString(CultureInfo.InvariantCulture),
    };

    /// <summary>The arguments and options that the "lock" and "elect" commands share.</summary>
    private sealed class Held
    {
        public Argument<string> Name { get; } = new("name") { Description = "The name of the lock, semaphore or election." };

        public Argument<string[]> CommandLine { get; } = new("command")
        {
            Description = "The command to run and its arguments, after --.",
            Arity = ArgumentArity.OneOrMore,
        };

        public Option<TimeSpan?> Wait { get; } =
            CommandLineDurationFormat.Option("--wait", "How long to wait for the lock or leadership. 0 tries once. By default, there is no limit.");

        public Option<TimeSpan?> Ttl { get; } = CommandLineDurationFormat.Option("--ttl",
            "How long the lock or leadership stays held if this machine loses its connection. The default is 10 seconds, or 1 minute with --database.");

        public Option<string> Label { get; } = new("--label")
        {
            Description = "A label that waiting clients see. The default is the command's name.",
            DefaultValueFactory = _ => "",
        };

        public AcquireOptions OptionsOf(ParseResult parsed, TimeSpan wait) => new()
        {
            Wait = wait,
            // The default label omits the command's arguments. They may contain secrets, and the label is visible to
            // every caller that can see the lock's holder.
            Label = parsed.GetValue(Label) is { Length: > 0 } label ? label : Path.GetFileName(parsed.GetRequiredValue(CommandLine)[0]),
        };
    }
}
