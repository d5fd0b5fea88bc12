using System.Diagnostics;
using System.Runtime.CompilerServices;
using Coordinator.Client.Connection;
using Coordinator.Client.Connection.Loop;
using Coordinator.Client.Errors;
using Coordinator.Client.Jobs;
using Coordinator.Client.Machine.Operations;
using Coordinator.Contracts;

namespace Coordinator.Client;

public partial class CoordinatorJobs
{
    private const string DisabledReason = "all instances have disabled the job. Set its Enabled option to true, and then request the run again.";

    /// <summary>The jobs that the host of this client is about to register.</summary>
    internal PendingJobRegistrations PendingRegistrations { get; } = new();

    /// <summary>Requests one additional run of a job, even if the job is paused.</summary>
    /// <remarks>
    /// The run starts as soon as an instance is available and any run in progress has ended. Its due time is the time
    /// of the request. If an equal request is still waiting, this request joins it, and both share one run. To repair a
    /// failed or missed run, use <see cref="RerunAsync"/> instead. If the host of this client has just started and is
    /// still registering the job, the call waits for that registration, at most for the request timeout.
    /// </remarks>
    /// <param name="name">The name of the job.</param>
    /// <param name="cancellationToken">
    /// A token that cancels the wait for the response. The run might still be requested.
    /// </param>
    /// <returns>The ID of the run, and whether the request joined a waiting one.</returns>
    /// <exception cref="CoordinatorException">
    /// The request was rejected. The code is <see cref="ErrorCode.JobNotFound"/> if no instance has registered the job
    /// yet, <see cref="ErrorCode.JobDisabled"/> if all instances have disabled it, and
    /// <see cref="ErrorCode.TooManyWaiters"/> if 50 requested runs are waiting.
    /// </exception>
    public virtual Task<JobRunRequest> RunNowAsync(string name, CancellationToken cancellationToken = default) =>
        RunNowAsync(name, argument: null, cancellationToken);

    /// <summary>Requests one additional run of a job with an argument, even if the job is paused.</summary>
    /// <param name="name">The name of the job.</param>
    /// <param name="argument">
    /// The text that the run receives as <see cref="JobRun.Argument"/>, or <see langword="null"/> for none. It has up
    /// to 1 KiB and no control characters. Every caller that can observe the job can read it.
    /// </param>
    /// <param name="cancellationToken">
    /// A token that cancels the wait for the response. The run might still be requested.
    /// </param>
    /// <exception cref="ArgumentException"><paramref name="argument"/> is empty or invalid.</exception>
    /// <inheritdoc cref="RunNowAsync(string, CancellationToken)"/>
    [AsyncMethodBuilder(typeof(InlineResumingTaskBuilder<>))]
    public virtual async Task<JobRunRequest> RunNowAsync(string name, string? argument, CancellationToken cancellationToken = default)
    {
        AcquireRequestExecutor.CheckName(name);
        if (JobRules.ArgumentProblem(argument) is { } problem)
            throw new ArgumentException(problem, nameof(argument));

        Command command = new() { ChangeJob = JobRules.RequestRun(name, argument) };
        CommandResponse response = await ChangeOnceRegisteredAsync(command, cancellationToken).ConfigureAwait(false);
        CommandResult result = response.Result;
        string failed = $"Cannot request a run of job '{name}'";
        return result.Error switch
        {
            ErrorCode.Ok => new JobRunRequest { RunId = result.Token, IsJoined = result.Floor != 0 },
            ErrorCode.JobNotFound => throw CoordinatorExceptionFactory.Of(result.Error,
                $"{failed}: the job does not exist. Check the name, or wait until an instance has registered the job."),
            ErrorCode.JobDisabled => throw CoordinatorExceptionFactory.Of(result.Error, $"{failed}: {DisabledReason}"),
            ErrorCode.TooManyWaiters => throw CoordinatorExceptionFactory.Of(result.Error,
                $"{failed}: too many requested runs are waiting. Wait until one has started."),
            _ => throw CoordinatorExceptionFactory.Of(result.Error, response.Message),
        };
    }

    /// <summary>Gets the state of a requested run.</summary>
    /// <param name="name">The name of the job.</param>
    /// <param name="runId">The <see cref="JobRunRequest.RunId"/> of the request.</param>
    /// <param name="cancellationToken">A token that cancels the request.</param>
    /// <returns>
    /// The run, or <see langword="null"/> if it is unknown. A job retains at most its last 100 outcomes.
    /// </returns>
    [AsyncMethodBuilder(typeof(InlineResumingTaskBuilder<>))]
    public virtual async Task<RequestedRunDescription?> GetRunAsync(string name, long runId, CancellationToken cancellationToken = default)
    {
        CheckRun(name, runId);
        Query query = new() { ListJobs = new ListJobs { Name = name, RunId = runId } };
        CallResult completion = await _groups.RunAsync(new QueryOperation(query), GroupRoutingKey.Of(name), cancellationToken).ConfigureAwait(false);
        QueryResponse response = ((CallResult.Read)completion).Response;
        if (response.Error is not (ErrorCode.Ok or ErrorCode.JobNotFound or ErrorCode.RunNotFound))
            throw CoordinatorExceptionFactory.Of(response.Error, response.Message);

        return response.Jobs is [{ RequestedRun: { } run }] ? RequestedRunDescription.Of(run) : null;
    }

    /// <summary>Waits until a requested run has ended and has no retry left.</summary>
    /// <remarks>
    /// The method also returns if the run was unsuccessful, so check <see cref="RequestedRunDescription.State"/>. It
    /// keeps waiting during an outage, and while no instance can start the run. If the job is disabled after the
    /// request, the run waits until the job is enabled or the run is canceled.
    /// </remarks>
    /// <param name="name">The name of the job.</param>
    /// <param name="runId">The <see cref="JobRunRequest.RunId"/> of the request.</param>
    /// <param name="cancellationToken">A token that cancels the wait, but not the run.</param>
    /// <returns>The run with its outcome.</returns>
    /// <exception cref="CoordinatorException">
    /// The request was rejected. The code is <see cref="ErrorCode.RunNotFound"/> if the run is unknown.
    /// </exception>
    /// <exception cref="InvalidOperationException">The caller is a run of the same job.</exception>
    [AsyncMethodBuilder(typeof(InlineResumingTaskBuilder<>))]
    public virtual async Task<RequestedRunDescription> WaitForRunAsync(string name, long runId, CancellationToken cancellationToken = default)
    {
        CheckRun(name, runId);
        await foreach (StreamItem item in
            _groups.StreamAsync(new RunWatchOperation(name, runId), GroupRoutingKey.Of(name), cancellationToken).ConfigureAwait(false))
        {
            RequestedRunInfo run = ((StreamItem.Run)item).State;
            if (run.HasEnded())
                return RequestedRunDescription.Of(run);

            await OwnGrantGuard.CheckWaitForRunAsync(_groups, name, cancellationToken).ConfigureAwait(false);
        }

        throw new UnreachableException("A stream ends only with an exception.");
    }

    /// <summary>Sends a change of a job, and repeats it if it overtook the host's registration.</summary>
    [AsyncMethodBuilder(typeof(InlineResumingTaskBuilder<>))]
    private async Task<CommandResponse> ChangeOnceRegisteredAsync(Command command, CancellationToken cancellationToken)
    {
        string name = command.ChangeJob.Name;
        // Check before sending, because the registration can end while the rejection is on its way.
        bool isRegistering = PendingRegistrations.Includes(name);
        TimeProvider time = _groups.Options.TimeProvider;
        long began = time.GetTimestamp();
        CommandResponse response = await SendAsync().ConfigureAwait(false);
        if (!isRegistering || response.Result.Error is not (ErrorCode.JobNotFound or ErrorCode.JobDisabled))
            return response;

        TimeSpan left = _groups.Options.RequestTimeout - time.GetElapsedTime(began);
        bool isRegistered = left > TimeSpan.Zero && await PendingRegistrations.WaitAsync(name, left, time, cancellationToken).ConfigureAwait(false);
        return isRegistered ? await SendAsync().ConfigureAwait(false) : response;

        [AsyncMethodBuilder(typeof(InlineResumingTaskBuilder<>))]
        async Task<CommandResponse> SendAsync()
        {
            WriteOperation write = new(command.Clone());
            return ((CallResult.Responded)await _groups.RunAsync(write, GroupRoutingKey.Of(name), cancellationToken).ConfigureAwait(false)).Response;
        }
    }

    private static void CheckRun(string name, long runId)
    {
        AcquireRequestExecutor.CheckName(name);
        ArgumentOutOfRangeException.ThrowIfNegative(runId);
        if (runId == 0)
        {
            throw CoordinatorExceptionFactory.Of(ErrorCode.MemberNotUpgraded,
                $"The run of job '{name}' has no ID, because it was requested below feature level 16. Confirm the upgrade of the cluster.");
        }
    }
}
