using System.Runtime.CompilerServices;
using Coordinator.Client.Connection;
using Coordinator.Client.Connection.Loop;
using Coordinator.Client.Errors;
using Coordinator.Client.Machine.Operations;
using Coordinator.Contracts;

namespace Coordinator.Client;

/// <summary>Inspects and controls scheduled jobs.</summary>
/// <remarks>
/// Application instances register and run jobs through the Coordinator.Hosting package. A job run holds an exclusive
/// lock that has the same name as the job. You can therefore also use <see cref="CoordinatorLocks"/> to inspect the
/// run. The methods throw the same exceptions as the methods of <see cref="CoordinatorHoldings"/>.
/// </remarks>
public partial class CoordinatorJobs
{
    private const int MaxPastRuns = 20;

    private readonly ClientGroupRouter _groups;

    internal CoordinatorJobs(ClientGroupRouter groups) => _groups = groups;

    /// <summary>Initializes a new instance of the <see cref="CoordinatorJobs"/> class for mocking.</summary>
    protected CoordinatorJobs() => _groups = null!;

    /// <summary>Lists the jobs whose names start with a prefix, across all groups.</summary>
    /// <remarks>
    /// Each description includes only the latest past run. The list is read in pages, so it may or may not reflect
    /// concurrent changes.
    /// </remarks>
    /// <param name="prefix">The name prefix. An empty prefix matches all jobs.</param>
    /// <param name="abandoned"><see langword="true"/> to include jobs that no instance registers anymore.</param>
    /// <param name="cancellationToken">A token that cancels the enumeration.</param>
    /// <returns>The jobs, in ordinal order of their names.</returns>
    public virtual IAsyncEnumerable<JobDescription> ListAsync(
        string prefix = "", bool abandoned = false, CancellationToken cancellationToken = default) =>
        new InlineResumingEnumerable<JobDescription>(ListInOrderAsync(prefix, abandoned, cancellationToken));

    /// <summary>Gets a job with up to 20 of its past runs.</summary>
    /// <param name="name">The name of the job.</param>
    /// <param name="cancellationToken">A token that cancels the request.</param>
    /// <returns>The job, or <see langword="null"/> if it does not exist.</returns>
    [AsyncMethodBuilder(typeof(InlineResumingTaskBuilder<>))]
    public virtual async Task<JobDescription?> GetAsync(string name, CancellationToken cancellationToken = default)
    {
        AcquireRequestExecutor.CheckName(name);
        return await ReadAsync(name, cancellationToken).ConfigureAwait(false) is { } info ? JobDescription.Of(info) : null;
    }

    /// <summary>Pauses a job, so that no scheduled run starts until <see cref="ResumeAsync"/> is called.</summary>
    /// <remarks>
    /// Waiting retries of scheduled runs are dropped. A run in progress continues. Requested runs, reruns and their
    /// retries still start, unless you also call <see cref="CancelWaitingRunsAsync(string, CancellationToken)"/>.
    /// </remarks>
    /// <param name="name">The name of the job.</param>
    /// <param name="cancellationToken">
    /// A token that cancels the wait for the response. The job might still be paused.
    /// </param>
    /// <returns><see langword="true"/> if the job exists, or <see langword="false"/> otherwise.</returns>
    public virtual Task<bool> PauseAsync(string name, CancellationToken cancellationToken = default) =>
        ChangeAsync(name, JobChange.Pause, cancellationToken);

    /// <summary>Resumes a paused job. Runs that were due during the pause are skipped.</summary>
    /// <param name="name">The name of the job.</param>
    /// <param name="cancellationToken">
    /// A token that cancels the wait for the response. The job might still be resumed.
    /// </param>
    /// <returns><see langword="true"/> if the job exists, or <see langword="false"/> otherwise.</returns>
    public virtual Task<bool> ResumeAsync(string name, CancellationToken cancellationToken = default) =>
        ChangeAsync(name, JobChange.Resume, cancellationToken);

    /// <summary>
    /// Requests a run of a job for a past due time, for example to repair a failed, lost or skipped run.
    /// </summary>
    /// <remarks>
    /// The rerun starts as soon as an instance is available and any run in progress has ended, even if the job is
    /// paused. It has all retries of the job available, and later runs do not replace it. If a retry is waiting for
    /// the same due time, that retry becomes the rerun. A due time that has already succeeded runs again. The rerun of
    /// a requested run has the same ID and argument.
    /// </remarks>
    /// <param name="name">The name of the job.</param>
    /// <param name="scheduledFor">
    /// The due time, which the run receives as <see cref="JobRun.ScheduledFor"/>. It is not compared with the schedule.
    /// </param>
    /// <param name="cancellationToken">
    /// A token that cancels the wait for the response. The rerun might still be requested.
    /// </param>
    /// <returns><see langword="true"/> if the job exists, or <see langword="false"/> otherwise.</returns>
    /// <exception cref="ArgumentOutOfRangeException"><paramref name="scheduledFor"/> is before 1970.</exception>
    /// <exception cref="CoordinatorException">
    /// The request was rejected. The code is <see cref="ErrorCode.RunNotDue"/> if the time is in the future,
    /// <see cref="ErrorCode.JobDisabled"/> if all instances have disabled the job,
    /// <see cref="ErrorCode.RunNotFound"/> if the job no longer retains the argument of a requested run,
    /// <see cref="ErrorCode.RunAlreadyStarted"/> if the run for that time is in progress, and
    /// <see cref="ErrorCode.TooManyWaiters"/> if 50 requested runs are waiting.
    /// </exception>
    [AsyncMethodBuilder(typeof(InlineResumingTaskBuilder<>))]
    public virtual async Task<bool> RerunAsync(string name, DateTimeOffset scheduledFor, CancellationToken cancellationToken = default)
    {
        AcquireRequestExecutor.CheckName(name);
        Command command = new() { ChangeJob = new ChangeJob { Name = name, Change = JobChange.Rerun, DueUnixMs = DueMsOf(scheduledFor) } };
        CommandResponse response = await ChangeOnceRegisteredAsync(command, cancellationToken).ConfigureAwait(false);
        ErrorCode code = response.Result.Error;
        string failed = $"Cannot rerun job '{name}' for {scheduledFor:yyyy-MM-dd HH:mm:ss zzz}";
        return code switch
        {
            ErrorCode.Ok => true,
            ErrorCode.JobNotFound => false,
            ErrorCode.JobDisabled => throw CoordinatorExceptionFactory.Of(code, $"{failed}: {DisabledReason}"),
            ErrorCode.RunNotDue => throw CoordinatorExceptionFactory.Of(code, $"{failed}: that time is in the future."),
            ErrorCode.RunAlreadyStarted => throw CoordinatorExceptionFactory.Of(code, $"{failed}: that run is in progress. Wait until it has ended."),
            ErrorCode.TooManyWaiters => throw CoordinatorExceptionFactory.Of(code,
                $"{failed}: too many requested runs are waiting. Wait until one has started."),
            _ => throw CoordinatorExceptionFactory.Of(code, response.Message),
        };
    }

    /// <summary>Stops the run of a job that is in progress. The job's schedule is not affected.</summary>
    /// <remarks>
    /// The instance that executes the run cancels the run's token, and the run ends when its code observes that token.
    /// The method does not wait for the end. The run is not retried or restarted, regardless of how it ends. Other
    /// waiting runs of the job still start.
    /// </remarks>
    /// <param name="name">The name of the job.</param>
    /// <param name="fencingToken">
    /// The <see cref="JobRunDescription.FencingToken"/> of the run, or <see langword="null"/> to stop any run.
    /// </param>
    /// <param name="cancellationToken">
    /// A token that cancels the wait for the response. The run might still be stopped.
    /// </param>
    /// <returns><see langword="true"/> if the run was in progress, or <see langword="false"/> otherwise.</returns>
    [AsyncMethodBuilder(typeof(InlineResumingTaskBuilder<>))]
    public virtual async Task<bool> StopRunAsync(string name, long? fencingToken = null, CancellationToken cancellationToken = default)
    {
        AcquireRequestExecutor.CheckName(name);
        if (fencingToken is { } token)
            ArgumentOutOfRangeException.ThrowIfNegativeOrZero(token, nameof(fencingToken));
        ChangeJob stop = new() { Name = name, Change = JobChange.StopRun, Token = fencingToken ?? 0 };
        return await ChangeRunsAsync(stop, cancellationToken).ConfigureAwait(false) != 0;
    }

    /// <summary>Cancels all waiting retries, reruns and requested runs of a job.</summary>
    /// <remarks>
    /// The job's schedule and its unresolved failures are not affected. A run in progress continues, and is retried if
    /// it fails. To prevent that retry, also call <see cref="StopRunAsync"/>.
    /// </remarks>
    /// <param name="name">The name of the job.</param>
    /// <param name="cancellationToken">
    /// A token that cancels the wait for the response. The runs might still be canceled.
    /// </param>
    /// <returns>The number of canceled runs, which is 0 if the job does not exist.</returns>
    public virtual Task<int> CancelWaitingRunsAsync(string name, CancellationToken cancellationToken = default) =>
        CancelAsync(name, scheduledFor: null, cancellationToken);

    /// <summary>Cancels the retry, rerun or requested run of a job that is waiting for one due time.</summary>
    /// <param name="name">The name of the job.</param>
    /// <param name="scheduledFor">The <see cref="PendingRunDescription.ScheduledFor"/> of the waiting run.</param>
    /// <param name="cancellationToken">
    /// A token that cancels the wait for the response. The run might still be canceled.
    /// </param>
    /// <returns>1 if the run was waiting, or 0 otherwise.</returns>
    /// <exception cref="ArgumentOutOfRangeException"><paramref name="scheduledFor"/> is before 1970.</exception>
    public virtual Task<int> CancelWaitingRunsAsync(string name, DateTimeOffset scheduledFor, CancellationToken cancellationToken = default) =>
        CancelAsync(name, scheduledFor, cancellationToken);

    /// <summary>Lists the unresolved failures of the jobs whose names start with a prefix, across all groups.</summary>
    /// <remarks>
    /// A failure is a run that failed, was lost, or was stopped without a user's request. The cluster retains the
    /// latest 50 failures of each job for 30 days. A successful retry or <see cref="RerunAsync">rerun</see> resolves a
    /// failure, and so does <see cref="DismissFailureAsync"/>.
    /// </remarks>
    /// <param name="prefix">The name prefix. An empty prefix matches all jobs.</param>
    /// <param name="cancellationToken">A token that cancels the enumeration.</param>
    /// <returns>The failures, with the latest due time first.</returns>
    public virtual IAsyncEnumerable<JobFailureDescription> ListFailuresAsync(string prefix = "", CancellationToken cancellationToken = default) =>
        new InlineResumingEnumerable<JobFailureDescription>(ListFailuresInOrderAsync(prefix, cancellationToken));

    /// <summary>Removes a failure from the result of <see cref="ListFailuresAsync"/> without a rerun.</summary>
    /// <remarks>
    /// A waiting retry still starts, unless you also call
    /// <see cref="CancelWaitingRunsAsync(string, DateTimeOffset, CancellationToken)"/>. The health check of a scheduled
    /// job is not affected. A <c>@manual</c> job is healthy again when the failure of its latest run is dismissed.
    /// </remarks>
    /// <param name="name">The name of the job.</param>
    /// <param name="scheduledFor">The due time of the failed run.</param>
    /// <param name="cancellationToken">
    /// A token that cancels the wait for the response. The failure might still be dismissed.
    /// </param>
    /// <returns><see langword="true"/> if the failure existed, or <see langword="false"/> otherwise.</returns>
    /// <exception cref="ArgumentOutOfRangeException"><paramref name="scheduledFor"/> is before 1970.</exception>
    [AsyncMethodBuilder(typeof(InlineResumingTaskBuilder<>))]
    public virtual async Task<bool> DismissFailureAsync(string name, DateTimeOffset scheduledFor, CancellationToken cancellationToken = default)
    {
        AcquireRequestExecutor.CheckName(name);
        ChangeJob dismiss = new() { Name = name, Change = JobChange.DismissFailure, DueUnixMs = DueMsOf(scheduledFor) };
        return await ChangeRunsAsync(dismiss, cancellationToken).ConfigureAwait(false) != 0;
    }

    /// <summary>Removes a job that no instance registers anymore, together with its past runs and failures.</summary>
    /// <param name="name">The name of the job.</param>
    /// <param name="cancellationToken">
    /// A token that cancels the wait for the response. The job might still be removed.
    /// </param>
    /// <returns>
    /// <see langword="true"/> if the job was removed, or <see langword="false"/> if it does not exist.
    /// </returns>
    /// <exception cref="CoordinatorException">
    /// The request was rejected. The code is <see cref="ErrorCode.JobInUse"/> if running instances still register the
    /// job.
    /// </exception>
    public virtual Task<bool> RemoveAsync(string name, CancellationToken cancellationToken = default) =>
        ChangeAsync(name, JobChange.Remove, cancellationToken);

    private static long DueMsOf(DateTimeOffset scheduledFor)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(scheduledFor, DateTimeOffset.UnixEpoch.AddMilliseconds(1));
        return scheduledFor.ToUnixTimeMilliseconds();
    }

    [AsyncMethodBuilder(typeof(InlineResumingTaskBuilder<>))]
    private async Task<int> CancelAsync(string name, DateTimeOffset? scheduledFor, CancellationToken cancellationToken)
    {
        AcquireRequestExecutor.CheckName(name);
        ChangeJob cancel = new() { Name = name, Change = JobChange.CancelWaiting, DueUnixMs = scheduledFor is { } due ? DueMsOf(due) : 0 };
        return (int)await ChangeRunsAsync(cancel, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Sends a change of individual runs. The returned token is 0 if no run matched.</summary>
    [AsyncMethodBuilder(typeof(InlineResumingTaskBuilder<>))]
    private async Task<long> ChangeRunsAsync(ChangeJob change, CancellationToken cancellationToken)
    {
        CallResult completion = await _groups
            .RunAsync(new WriteOperation(new Command { ChangeJob = change }), GroupRoutingKey.Of(change.Name), cancellationToken).ConfigureAwait(false);
        (CommandResponse response, _) = (CallResult.Responded)completion;
        ErrorCode code = response.Result.Error;
        return code is ErrorCode.Ok or ErrorCode.JobNotFound ? response.Result.Token
            : throw CoordinatorExceptionFactory.Of(code, response.Message);
    }

    /// <summary>Returns the groups that can contain names with a prefix.</summary>
    [AsyncMethodBuilder(typeof(InlineResumingTaskBuilder<>))]
    private async Task<IEnumerable<int>> GroupsOfAsync(string prefix, CancellationToken cancellationToken)
    {
        if (ResourceName.PrefixProblem(prefix) is { } problem)
            throw new ArgumentException(problem, nameof(prefix));
        int groups = await _groups.CountAsync(cancellationToken).ConfigureAwait(false);
        return GroupRoutingKey.OfPrefix(prefix).In(groups) is { } one ? [one] : Enumerable.Range(0, groups);
    }

    // Each group lists its failures in the order of their recording, and limits their total size.
    private async IAsyncEnumerable<JobFailureDescription> ListFailuresInOrderAsync(
        string? prefix, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        prefix ??= "";
        List<JobFailureInfo> failures = [];
        foreach (int group in await GroupsOfAsync(prefix, cancellationToken).ConfigureAwait(false))
        {
            QueryResponse? page = null;
            do
            {
                ListJobFailures list = new() { Prefix = prefix, BeforeNumber = page?.JobFailures[^1].Number ?? 0 };
                page = await _groups.ReadAsync(new Query { ListJobFailures = list }, GroupRoutingKey.OfGroup(group), cancellationToken).ConfigureAwait(false);
                failures.AddRange(page.JobFailures);
            }
            while (page.More);
        }
        foreach (JobFailureInfo failure in failures.OrderByDescending(one => one.Run.DueUnixMs).ThenBy(one => one.Job, StringComparer.Ordinal))
            yield return JobFailureDescription.Of(failure);
    }

    [AsyncMethodBuilder(typeof(InlineResumingTaskBuilder<>))]
    private async Task<bool> ChangeAsync(string name, JobChange change, CancellationToken cancellationToken)
    {
        AcquireRequestExecutor.CheckName(name);
        Command command = new() { ChangeJob = new ChangeJob { Name = name, Change = change } };
        CommandResponse response = await ChangeOnceRegisteredAsync(command, cancellationToken).ConfigureAwait(false);
        ErrorCode code = response.Result.Error;
        return code is ErrorCode.Ok or ErrorCode.JobNotFound ? code == ErrorCode.Ok : throw CoordinatorExceptionFactory.Of(code, response.Message);
    }

    private async IAsyncEnumerable<JobDescription> ListInOrderAsync(
        string prefix, bool abandoned, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        prefix ??= "";
        IEnumerable<int> those = await GroupsOfAsync(prefix, cancellationToken).ConfigureAwait(false);
        IAsyncEnumerable<JobDescription>[] listings = [.. those.Select(group => ListInAsync(group, prefix, abandoned, cancellationToken))];
        await foreach (JobDescription job in OrderedListingMerger.InOrderAsync(listings, listed => listed.Name, cancellationToken).ConfigureAwait(false))
            yield return job;
    }

    private async IAsyncEnumerable<JobDescription> ListInAsync(
        int group, string prefix, bool abandoned, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        ListJobs list = new() { Prefix = prefix, Abandoned = abandoned, Runs = 1, Limit = Limits.PageItemsMax };
        QueryResponse page;
        do
        {
            Query query = new() { ListJobs = list.Clone() };
            page = await _groups.ReadAsync(query, GroupRoutingKey.OfGroup(group), cancellationToken).ConfigureAwait(false);
            foreach (JobInfo info in page.Jobs)
            {
                list.AfterName = info.Name;
                yield return JobDescription.Of(info);
            }
        }
        while (page.More && page.Jobs.Count > 0);
    }
}
