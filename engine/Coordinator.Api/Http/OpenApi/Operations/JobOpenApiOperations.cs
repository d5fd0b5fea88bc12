using Coordinator.Api.Http.Json;
using Coordinator.Api.Http.Resources;
using Coordinator.Contracts;
using static Coordinator.Contracts.ErrorCode;
using static Coordinator.Api.Http.OpenApi.Operations.CommonOpenApiFields;
using static Coordinator.Api.Http.OpenApi.OpenApiRequestField;
using static Coordinator.Api.Http.OpenApi.OpenApiResponseBody;

namespace Coordinator.Api.Http.OpenApi.Operations;

/// <summary>Describes the routes under /v1/jobs, /v1/job-runs and /v1/job-failures.</summary>
internal static class JobOpenApiOperations
{
    private static readonly OpenApiRequestField Runs = Number("runs", "The number of past runs to return for each job.", min: 0);
    private static readonly OpenApiRequestField DueAt = Time("dueAt", "The scheduled time of the run.").Required();
    private static readonly OpenApiRequestField NextDueAt = Time("nextDueAt", "The next scheduled time, for display.");

    public static readonly OpenApiRouteDescription List = new(
        "listJobs", "Lists jobs.", Json<JobPageJson>(), [Runs, Flag("abandoned", "Includes unregistered jobs."), .. Listing]);

    public static readonly OpenApiRouteDescription Get = new("getJob", "Returns a job and its runs.", Json<JobJson>(), [Runs, .. Read], JobNotFound);

    public static readonly OpenApiRouteDescription Remove =
        new("removeJob", "Removes an unused job.", Json<JobResultJson>(["removed"]), [], JobNotFound, JobInUse);

    public static readonly OpenApiRouteDescription Pause = new("pauseJob", "Pauses a job.", Json<JobResultJson>(["paused"]), OptionalSession, JobNotFound);

    public static readonly OpenApiRouteDescription Resume = new("resumeJob", "Resumes a job.", Json<JobResultJson>(["resumed"]), OptionalSession, JobNotFound);

    public static readonly OpenApiRouteDescription RunNow = new(
        "runJobNow", "Requests a run for the current time.", Json<JobResultJson>(["requested"], ["runId", "joined"]),
        [Text("argument", "The text that the run receives."), .. OptionalSession], JobNotFound, JobDisabled, TooManyWaiters);

    public static readonly OpenApiRouteDescription GetRun = new(
        "getRequestedJobRun", "Returns the state of a requested run.", Json<RequestedRunJson>(),
        [
            Id("runId", "The ID that the request returned.").Required(),
            Seconds("waitSeconds", "Waits at most this long for the run to end.", TimeSpan.Zero, Limits.WaitMax), .. Read,
        ],
        JobNotFound, RunNotFound, InvalidWait);

    public static readonly OpenApiRouteDescription Rerun = new(
        "rerunJob", "Requests a run for a past time.", Json<JobResultJson>(["requested"]), [DueAt, .. OptionalSession],
        JobNotFound, RunNotFound, JobDisabled, RunNotDue, RunAlreadyStarted, TooManyWaiters);

    public static readonly OpenApiRouteDescription Stop = new(
        "stopJobRun", "Requests that the current run stop.", Json<JobResultJson>(["requested"]),
        [Number("token", "Stops the run only if it has this fencing token."), .. OptionalSession], JobNotFound);

    public static readonly OpenApiRouteDescription CancelWaiting = new(
        "cancelWaitingJobRuns", "Cancels waiting retries, reruns and requested runs.", Json<JobResultJson>(["canceled"]),
        [Time("dueAt", "Cancels only the run for this scheduled time. A null is rejected."), .. OptionalSession], JobNotFound);

    public static readonly OpenApiRouteDescription ListFailures = new(
        "listJobFailures", "Lists unresolved failures, most recent first.", Json<JobFailurePageJson>(),
        [Text("name", "Selects one job."), Prefix, Number("before", "The last number of the previous page."), Limit, .. Read]);

    public static readonly OpenApiRouteDescription Dismiss = new(
        "dismissJobFailure", "Resolves a failure without a rerun.", Json<JobResultJson>(["dismissed"]), [DueAt, .. OptionalSession], JobNotFound);

    public static readonly OpenApiRouteDescription Schedule = new(
        "scheduleJob", "Registers a job's schedule.", Json<JobResultJson>(["scheduleVersion"]),
        [
            .. InSession, Text("schedule", "The schedule, which the cluster does not interpret.").Required(),
            Time("firstDueAt", "The first run of a new job."), NextDueAt, Flag("once", "Registers the job without following it."),
            Flag("restore", "Reinstates a schedule that was replaced."),
        ],
        ScheduleReplaced, TooManyJobs);

    public static readonly OpenApiRouteDescription Start = new(
        "startJobRun", "Starts a run and acquires the job's lock.", Json<JobResultJson>(["sessionId", "token", "floor"]),
        [
            .. InSession, Id("scheduleVersion", "The version that scheduling returned.").Required(), DueAt, NextDueAt,
            Text("label", "The name of the instance."), Flag("againIfLost", "Lets another instance restart a lost run."),
            Id("runId", "The ID of a waiting run that has an argument. Omit it for any other run."),
        ],
        JobNotFound, JobPaused, ScheduleReplaced, RunAlreadyStarted, RunNotDue, LockNotAcquired, LockAlreadyHeld, GrantsHeldBack, TooManyHoldings);

    public static readonly OpenApiRouteDescription End = new(
        "endJobRun", "Reports the outcome of a run.", Json<JobResultJson>(["ended"]),
        [
            .. InSession, Choice("outcome", "The default is succeeded.", JobRunEndpoints.Outcomes), Text("message", "Describes the outcome."), Token,
            Seconds("retryAfterSeconds", "Retries a failed or stopped run after this time.", TimeSpan.Zero, Limits.HoldMax),
            Text("exceptionType", "The type of the exception that ended the run."), Text("stackTrace", "The stack trace of that exception."),
        ],
        LockNotHeld, InvalidHoldTime);
}
