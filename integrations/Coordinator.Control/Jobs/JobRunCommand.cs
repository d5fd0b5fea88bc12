using System.CommandLine;
using Coordinator.Client;
using Coordinator.Control.Completion;
using Coordinator.Control.Locks;
using Coordinator.Hosting.Jobs.Planning;

namespace Coordinator.Control.Jobs;

/// <summary>
/// The "job run" command. The same command line is added to the crontabs of several machines, and each scheduled run
/// executes on only one of them.
/// </summary>
internal static class JobRunCommand
{
    public const string Run = "run";
    public const string ScheduledForVariable = "COORDINATOR_SCHEDULED_FOR";
    public const string AttemptVariable = "COORDINATOR_ATTEMPT";

    private const string StartAgain = "start-again";
    private const string GiveUp = "give-up";

    /// <summary>A command that ignores SIGTERM is killed after this delay.</summary>
    private static readonly TimeSpan KillDelay = TimeSpan.FromSeconds(30);

    public static Command Build()
    {
        Argument<string> name = new("name") { Description = "The job's name.", CompletionSources = { NameCompletionProvider.Jobs } };
        Argument<string[]> commandLine = new("command") { Description = "The command to run and its arguments, after --.", Arity = ArgumentArity.OneOrMore };
        Option<string> schedule = new("--schedule")
        {
            Description = "The schedule, which must match the crontab entry. As in cron, a day must match only one of two restricted day fields. "
                + $"Examples: {JobSchedule.Examples}.",
            HelpName = "cron",
            Required = true,
        };
        Option<string?> zone = new("--time-zone")
        {
            Description = "The schedule's time zone, such as Europe/Berlin. The default is this machine's time zone, as in cron.",
            HelpName = "name",
        };
        Option<string> ifLost = new("--if-lost")
        {
            Description =
                $"The policy for a run whose machine crashes or shuts down. {GiveUp} abandons the run, and {StartAgain} restarts it on another machine. "
                + $"With {StartAgain}, the other machines wait until the run has finished.",
            DefaultValueFactory = _ => GiveUp,
        };
        ifLost.AcceptOnlyFromAmong(GiveUp, StartAgain);
        Option<int> retries = new("--retries") { Description = "The number of retries if the command fails.", HelpName = "number" };
        Option<TimeSpan?> retryDelay = CommandLineDurationFormat.Option("--retry-delay",
            "The delay before the first retry. It doubles for each further retry, up to one day. The default is 1 minute.");
        Option<TimeSpan?> limit =
            CommandLineDurationFormat.Option("--time-limit", "The time after which the command receives SIGTERM and counts as failed.", "30m or 2h");
        Option<TimeSpan?> ttl = CommandLineDurationFormat.Option(
            "--ttl", "How long this machine keeps the run if it loses its connection. The default is 10 seconds, or 1 minute with --database.");
        Option<bool> trustExitCode = new("--trust-exit-code")
        {
            Description = "Counts the exit code 0 as success even after a signal. Use it only if the command never exits with 0 before it has finished.",
        };
        Option<bool> now = new("--now") { Description = "Runs the job once now, outside the schedule." };
        Option<bool> restore = new("--restore") { Description = "Restores this schedule if another schedule has replaced it." };
        Option<bool> verbose = new("--verbose")
        {
            Description = "Explains on standard error why nothing runs here: another machine runs the job, or it is paused. Cron would mail this output.",
        };
        Command command = new(
            Run, $"Runs a command when it is due, on one of the machines whose crontabs contain this line. "
                + $"The command's environment contains {LockAndElectCommands.NameVariable}, {LockAndElectCommands.FencingTokenVariable}, "
                + $"{ScheduledForVariable} and {AttemptVariable}. Exit codes: the command's own; also 0 if another machine runs it; "
                + $"124: another client holds the job's lock, or the command exited with 0 after a signal; 125: not run; 127: command not found; "
                + $"137: the lock was lost.")
        {
            name, commandLine, schedule, zone, ifLost, retries, retryDelay, limit, ttl, trustExitCode, now, restore, verbose,
        };
        command.SetAction(async (parsed, cancelled) =>
        {
            string job = parsed.GetRequiredValue(name);
            JobSchedule due = JobSchedule.ParseCrontab(parsed.GetRequiredValue(schedule), parsed.GetValue(zone), ZoneOf(TimeZoneInfo.Local), job);
            using LockLossReasonDetector whyLost = new();
            JobRunCommandOptions options = new(parsed.GetValue(ifLost) == StartAgain, parsed.GetValue(restore), parsed.GetValue(now), parsed.GetValue(verbose));
            JobProcessRunner process = new(
                parsed.GetRequiredValue(commandLine), CommandInvocation.SignalsOf(parsed), whyLost,
                options.IsAgainIfLost, parsed.GetValue(limit), KillDelay, parsed.GetValue(retries),
                parsed.GetValue(retryDelay) ?? TimeSpan.FromMinutes(1), parsed.GetValue(trustExitCode));
            await using CoordinatorClient client = GlobalOptions.Open(parsed, parsed.GetValue(ttl), whyLost);
            return await new CronInvocationHandler(
                client, job, due, options, TimeProvider.System, process.RunAsync, line => Console.Error.WriteLine($"coordctl: {line}")).RunAsync(cancelled);
        });
        return command;
    }

    /// <summary>Returns a name for the time zone that is the same on all operating systems.</summary>
    internal static string ZoneOf(TimeZoneInfo local)
    {
        if (local is { BaseUtcOffset.Ticks: 0, SupportsDaylightSavingTime: false } && local.Id.Contains("UTC", StringComparison.OrdinalIgnoreCase))
            return "UTC";
        if (!local.HasIanaId && TimeZoneInfo.TryConvertWindowsIdToIanaId(local.Id, out string? id))
            return id;

        return local.Id;
    }
}
