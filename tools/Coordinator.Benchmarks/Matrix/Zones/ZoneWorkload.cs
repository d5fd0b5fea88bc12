using Coordinator.Client;
using Coordinator.Hosting;
using Microsoft.Extensions.DependencyInjection;

namespace Coordinator.Benchmarks.Matrix.Zones;

/// <summary>
/// The writes, locks, leases and job runs of one caller, which prints each result as a <see cref="CallerObservation"/>.
/// </summary>
/// <remarks>
/// Every five seconds, a new lock and a new lease become available, and a job is due. All callers compete for them, and
/// the winner keeps them. Whenever a fault begins, both sides of a cut therefore soon request the same free names.
/// </remarks>
/// <param name="origin">The start of the run, as a timestamp.</param>
internal sealed class ZoneWorkload(char caller, long origin, TimeSpan leaseTtl, TimeSpan jobTtl)
{
    /// <summary>The name that callers acquire and release continuously, as a lock and as a lease.</summary>
    public const string BusyName = "zones/busy";

    private const int StepSeconds = 5, CycleSeconds = 120;

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan SampleInterval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(4);
    private static readonly TimeSpan RunDuration = TimeSpan.FromSeconds(100);

    private double Now => CallerObservation.Now(origin);

    /// <summary>Registers jobs with the default policies, which never start a run twice.</summary>
    public void AddJobs(IServiceCollection services)
    {
        for (int second = 0; second < CycleSeconds; second += StepSeconds)
            services.AddScheduledJob($"zones/job-{second}", $"{second % 60} {second / 60}-59/2 * * * *", RunJobAsync, job => job.SessionTtl = jobTtl);
    }

    /// <summary>Runs until it is canceled, or until the client throws an undocumented exception.</summary>
    public async Task RunAsync(CoordinatorClient client, CancellationToken stopping)
    {
        List<Task> loops =
        [
            RepeatAsync(() => WriteAsync(client, stopping), Interval, double.MaxValue, stopping),
            RepeatAsync(() => LockAsync(client, BusyName, until: 0, stopping), Interval, double.MaxValue, stopping),
            RepeatAsync(() => LeaseAsync(client, BusyName, until: 0, stopping), Interval, double.MaxValue, stopping),
        ];
        for (int second = 0; ; second += StepSeconds)
        {
            await Task.Delay(TimeSpan.FromSeconds(Math.Max(0, second - Now)), stopping);
            await Task.WhenAll(loops.Where(loop => loop.IsCompleted));

            string name = $"zones/from-{second}";
            double until = second + CycleSeconds;
            loops.Add(RepeatAsync(() => LockAsync(client, name, until, stopping), RetryDelay, until, stopping));
            loops.Add(RepeatAsync(() => LeaseAsync(client, name, until, stopping), RetryDelay, until, stopping));
        }
    }

    private async Task WriteAsync(CoordinatorClient client, CancellationToken stopping)
    {
        double from = Now;
        ConfigRevision written = await client.Configuration.PutAsync(BusyName, $"{caller}", cancellationToken: stopping);
        Report(new(caller, CallerOperation.Write, CallerOutcome.Succeeded, BusyName, written.Revision, from, Now));
    }

    private async Task LockAsync(CoordinatorClient client, string name, double until, CancellationToken stopping)
    {
        double from = Now;
        await using LockHandle? held = await DenyDuringGracePeriodAsync(client.Locks.TryAcquireAsync(name, TimeSpan.FromSeconds(1), stopping));
        CallerObservation result = ReportResult(CallerOperation.Lock, name, held?.FencingToken, from);
        if (held is not null)
            await HoldAsync(result, () => held.IsHeld, until, stopping);
    }

    private async Task LeaseAsync(CoordinatorClient client, string name, double until, CancellationToken stopping)
    {
        double from = Now;
        await using LeaseHandle? held =
            await DenyDuringGracePeriodAsync(client.Leases.TryAcquireAsync(name, $"{caller}", leaseTtl, cancellationToken: stopping));
        CallerObservation result = ReportResult(CallerOperation.Lease, name, held?.FencingToken, from);
        if (held is not null)
            await HoldAsync(result, () => held.IsHeld, until, stopping);
    }

    private async Task RunJobAsync(JobRun run, CancellationToken stopping)
    {
        // The job's code does not see the request. The cluster granted the run after its due time.
        double from = Now - Math.Max(0, (DateTimeOffset.UtcNow - run.ScheduledFor).TotalSeconds);
        CallerObservation started = new(caller, CallerOperation.JobRun, CallerOutcome.Succeeded, run.Name, run.FencingToken, from, Now)
        {
            ScheduledFor = run.ScheduledFor,
        };
        Report(started);
        await HoldAsync(started, () => run.IsHeld, Now + RunDuration.TotalSeconds, stopping);
    }

    /// <summary>Reports the state of a grant until it is lost or its time has passed, and at least twice.</summary>
    private async Task HoldAsync(CallerObservation grant, Func<bool> isHeld, double until, CancellationToken stopping)
    {
        for (int samples = 1; ; samples++)
        {
            // A pause of the process between these two lines must not extend the reported hold.
            double from = Now;
            CallerOutcome state = isHeld() ? CallerOutcome.Held : CallerOutcome.Lost;
            Report(grant with { Outcome = state, From = from, To = Now });
            bool isDue = samples > 1 && from >= until;
            if (state == CallerOutcome.Lost || isDue)
                return;

            // The loss of a run also cancels its token, so read the handle once more after a cancellation.
            stopping.ThrowIfCancellationRequested();
            await Task.Delay(SampleInterval, stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task RepeatAsync(Func<Task> operation, TimeSpan delay, double until, CancellationToken stopping)
    {
        while (Now < until)
        {
            try
            {
                await operation();
            }
            catch (Exception e) when (e is CoordinatorException or TimeoutException)
            {
                Console.WriteLine($"matrix: the client received {e.GetType().Name}: {e.Message}");
            }
            await Task.Delay(delay, stopping);
        }
    }

    private CallerObservation ReportResult(CallerOperation operation, string name, long? token, double from)
    {
        CallerObservation result = new(caller, operation, token is null ? CallerOutcome.Denied : CallerOutcome.Succeeded, name, token ?? 0, from, Now);
        Report(result);
        return result;
    }

    private static async Task<T?> DenyDuringGracePeriodAsync<T>(Task<T?> acquire)
        where T : class
    {
        try
        {
            return await acquire;
        }
        catch (CoordinatorException e) when (e.Code == ErrorCodes.GrantsHeldBack)
        {
            return null;
        }
    }

    private static void Report(CallerObservation observation) => Console.WriteLine(observation.ToLine());
}
