using System.Globalization;
using Coordinator.Client;
using Coordinator.Contracts;

namespace Coordinator.Control;

/// <summary>The command of a job: one attempt, and what the cluster is told of its end.</summary>
/// <param name="isAgainIfLost">Another machine starts the run again if this one is lost; so it does if this one shuts down.</param>
/// <param name="killDelay">From the end of its time, when it is told to stop, until it is killed.</param>
internal sealed class JobProcess(
    IReadOnlyList<string> command, Signals signals, LossReason whyLost, bool isAgainIfLost, TimeSpan? limit, TimeSpan killDelay, int retries, TimeSpan retryDelay)
{
    private static readonly TimeSpan RetryDelayMax = TimeSpan.FromDays(1);

    /// <param name="failures">Of earlier attempts.</param>
    public async Task<CrontabResult> RunAsync(JobRun run, int failures)
    {
        Dictionary<string, string> variables = LockAndElectCommands.VariablesOf(run);
        variables[JobRunCommand.ScheduledForVariable] = run.ScheduledFor.ToString("yyyy-MM-ddTHH:mm:sszzz", CultureInfo.InvariantCulture);
        variables[JobRunCommand.AttemptVariable] = run.Attempt.ToString(CultureInfo.InvariantCulture);
        using CancellationTokenSource over = new(), killed = CancellationTokenSource.CreateLinkedTokenSource(run.LostToken);
        using CancellationTokenRegistration stop = over.Token.Register(() =>
        {
            signals.Stop();
            killed.CancelAfter(killDelay);
        });
        if (limit is { } time)
            over.CancelAfter(time);
        int? code = await HeldProcess.RunAsync(command, variables, signals, killed.Token);
        if (run.LostToken.IsCancellationRequested)
            await LockAndElectCommands.TellLostAsync(whyLost);
        return code switch
        {
            null => new CrontabResult(ExitCode.NotFound, null),
            _ when run.LostToken.IsCancellationRequested => new CrontabResult(ExitCode.Killed, new RunResult { Outcome = RunOutcome.Lost }),
            0 when !over.IsCancellationRequested => new CrontabResult(ExitCode.Done, new RunResult { Outcome = RunOutcome.Succeeded }),
            // Whoever has sent it wants no other attempt here, though the time was over too.
            _ when signals.HasCome => new CrontabResult(FailureOf(code.Value), isAgainIfLost && !signals.IsTyped
                ? new RunResult { Outcome = RunOutcome.HandedOver }
                : new RunResult { Outcome = RunOutcome.Stopped, Message = "a signal has stopped it" }),
            _ when over.IsCancellationRequested => Fail(code.Value, RunOutcome.Stopped, $"its time limit of {Durations.Format(limit!.Value)} was over", failures),
            _ => Fail(code.Value, RunOutcome.Failed, $"exit code {code}", failures),
        };
    }

    private CrontabResult Fail(int code, RunOutcome outcome, string message, int failures)
    {
        RunResult result = new() { Outcome = outcome, Message = message };
        if (failures < retries)
            result.RetryAfterUs = (long)ExponentialBackoff.GetDelay(retryDelay, RetryDelayMax, failures).TotalMicroseconds;
        return new CrontabResult(FailureOf(code), result);
    }

    /// <summary>A command that ended well after all, though it was told to stop, has not done all that it should.</summary>
    private static int FailureOf(int code) => code == ExitCode.Done ? ExitCode.NotAcquired : code;
}
