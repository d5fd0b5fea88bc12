using Coordinator.Client;
using Coordinator.Hosting;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;

namespace Coordinator.Tests.Integrations.Hosting.Jobs;

/// <summary>Tests job registration, job configuration and the jobs health check.</summary>
public sealed class JobSetupTests : JobTest
{
    [Fact]
    public void Every_option_is_bound_by_name_from_a_configuration_section()
    {
        ScheduledJobOptions options = Read(
            ("Schedule", "0 2 * * *"), ("TimeZone", "Europe/Berlin"), ("OnMissedRuns", "runall"), ("OnOverlap", "Wait"), ("OnLostRun", "StartAgain"),
            ("OnStop", "HandOver"), ("TimeLimit", "1h30m"), ("Retries", "3"), ("RetryDelay", "00:00:30"), ("SucceedsWithin", "2h"));
        Assert.Equal(("0 2 * * *", "Europe/Berlin", 3), (options.Schedule, options.TimeZone, options.Retries));
        Assert.Equal(
            (MissedRuns.RunAll, Overlap.Wait, LostRun.StartAgain, StoppedInstance.HandOver),
            (options.OnMissedRuns, options.OnOverlap, options.OnLostRun, options.OnStop));
        Assert.Equal(
            (TimeSpan.FromMinutes(90), TimeSpan.FromSeconds(30), TimeSpan.FromHours(2)), (options.TimeLimit, options.RetryDelay, options.SucceedsWithin));
    }

    [Theory]
    [InlineData("Schedule", "0 25 * * *", "Job \"x\" (Jobs:X): Schedule \"0 25 * * *\" is not a valid cron expression. Hours:")]
    [InlineData("TimeZone", "Mars/Base", "Job \"x\" (Jobs:X): TimeZone \"Mars/Base\" was not found")]
    [InlineData("OnOverlap", "Queue", "Jobs:X:OnOverlap is \"Queue\", which is not valid. Expected Skip, Wait, Stop")]
    [InlineData("TimeLimit", "90", "Jobs:X:TimeLimit is \"90\", which is not valid. Expected a duration")]
    [InlineData("TimeLimit", "0s", "TimeLimit is 0 s, but must be greater than 0")]
    [InlineData("TimeLimit", "1000h", "TimeLimit is 41.67 days, but must be greater than 0 and at most 30 days")]
    [InlineData("SucceedsWithin", "9000h", "SucceedsWithin is 375 days, but must be greater than 0 and at most 366 days")]
    [InlineData("LockDelay", "2m", "LockDelay is 2 min, but must be from 0 to 1 minute")]
    [InlineData("Restarts", "0", "Restarts is 0, but must be from 1 to 10")]
    [InlineData("Retries", "101", "Retries is 101, but must be from 0 to 100")]
    [InlineData("RetryDelay", "25h", "RetryDelay is 25 h, but must be from 0 to 1 day")]
    [InlineData("Shedule", "0 2 * * *", "Jobs:X:Shedule is not a known option")]
    public void An_invalid_option_fails_validation_and_is_named_in_the_error(string option, string value, string problem) =>
        Assert.Contains(problem, Assert.Throws<OptionsValidationException>(() => Read(("Schedule", "1h"), (option, value))).Message, StringComparison.Ordinal);

    [Fact]
    public async Task A_missing_keyed_client_fails_host_startup()
    {
        InvalidOperationException fault = await Assert.ThrowsAsync<InvalidOperationException>(() => StartAsync("one", job => job.ClientKey = "europe"));
        Assert.Contains("AddKeyedCoordinatorClient", fault.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Job_names_must_be_valid_and_unique()
    {
        ServiceCollection services = new();
        services.AddScheduledJob<WorkingJob>("x", job => job.Schedule = "1h");
        services.AddScheduledJob<WorkingJob>("y", job => job.Schedule = "1h");
        Assert.Throws<ArgumentException>(() => services.AddScheduledJob<WorkingJob>("x", job => job.Schedule = "2h"));
        Assert.Throws<ArgumentException>(() => services.AddScheduledJob<WorkingJob>("x//", job => job.Schedule = "2h"));
        Assert.Single(services, service => service.ServiceType == typeof(IHostedService));
    }

    [Fact]
    public async Task The_health_check_reports_a_job_that_failed_or_did_not_succeed_in_time()
    {
        JobInstance one = await StartAsync("one", job => job.SucceedsWithin = TimeSpan.FromMinutes(20));
        await StartAsync("two", job => job.SucceedsWithin = TimeSpan.FromMinutes(20));
        await Cluster.SkipAsync(Hour);
        Assert.Null(await ProblemAsync(one));

        Work.Do = (_, _) => throw new InvalidOperationException("no disk");
        await Cluster.SkipAsync(Hour);
        Assert.Equal(
            "Job \"billing/hourly\": The run for 2026-03-02 02:00:00 +00:00 failed (InvalidOperationException: no disk) and will not be retried.",
            await ProblemAsync(one));

        Work.Do = Work.UntilReportedAsync;
        await Cluster.SkipAsync(Hour + 19 * Minute);
        Assert.EndsWith("a run was due at 2026-03-02 02:00:00 +00:00.", await ProblemAsync(one), StringComparison.Ordinal);
        await Cluster.SkipAsync(2 * Minute);
        Assert.Equal(
            "Job \"billing/hourly\": No run has succeeded since 2026-03-02 01:00:00 +00:00, although a run was due at 2026-03-02 03:00:00 +00:00.",
            await ProblemAsync(one));
        // A job that was paused deliberately is not reported as unhealthy.
        await one.Client.Jobs.PauseAsync(Name);
        await Cluster.AdvanceAsync(TimeSpan.FromSeconds(1));
        Assert.Null(await ProblemAsync(one));
    }

    [Fact]
    public async Task Startup_tasks_run_on_one_instance_at_a_time_and_finish_before_the_hosted_services_start()
    {
        System.Collections.Concurrent.ConcurrentQueue<string> log = [];
        TaskCompletionSource first = new(TaskCreationOptions.RunContinuationsAsynchronously);
        Task<JobInstance> one = StartWithTaskAsync("one", first.Task);
        await Cluster.AdvanceAsync(TimeSpan.FromSeconds(1));
        Task<JobInstance> two = StartWithTaskAsync("two", Task.CompletedTask);
        await Cluster.AdvanceAsync(TimeSpan.FromSeconds(10));
        Assert.Equal(["one begins"], log);
        first.SetResult();
        await Cluster.AdvanceAsync(TimeSpan.FromSeconds(1));
        Assert.Equal(["one begins", "one has ended", "one serves", "two begins", "two has ended", "two serves"], log.Order(new Stable()));
        Assert.Contains((await two).Log.Lines, line => line.Id == 4282);
        await (await one).DisposeAsync();
        await (await two).DisposeAsync();

        Task<JobInstance> StartWithTaskAsync(string name, Task work) => JobInstance.StartAsync(Cluster, name, services => services
            .AddSingleton(new MigrationScript(what => log.Enqueue($"{name} {what}"), work))
            .AddHostedService<Serving>()
            .AddStartupTask<Migration>("shop/migrate"));
    }

    [Fact]
    public async Task A_startup_task_that_waits_only_for_the_cluster_does_not_report_another_holder()
    {
        Cluster.CrashAll();
        Task<JobInstance> starting = StartWithAsync(
            "one", services => services.AddSingleton(new MigrationScript(_ => { }, Task.CompletedTask)).AddStartupTask<Migration>("shop/migrate"));
        await Cluster.AdvanceAsync(TimeSpan.FromSeconds(6));
        Cluster.Restart();
        await Cluster.AdvanceAsync(TimeSpan.FromSeconds(10));
        JobInstance one = await starting;
        Assert.Contains(one.Log.Lines, line => line.Id == 4281);
        Assert.DoesNotContain(one.Log.Lines, line => line.Id == 4282);
    }

    [Fact]
    public async Task Startup_tasks_run_in_order_even_if_hosted_services_start_concurrently()
    {
        List<string> log = [];
        JobInstance one = await JobInstance.StartAsync(Cluster, "one", services => services
            .Configure<HostOptions>(host => host.ServicesStartConcurrently = true)
            .AddSingleton(new MigrationScript(log.Add, Task.CompletedTask))
            .AddStartupTask<Migration>("shop/migrate")
            .AddStartupTask<Filling>("shop/fill"));
        Assert.Equal(["begins", "has ended", "is filled"], log);
        await one.DisposeAsync();
    }

    [Fact]
    public async Task A_failed_startup_task_stops_its_instance_from_serving_and_releases_the_lock()
    {
        List<string> log = [];
        InvalidOperationException fault = await Assert.ThrowsAsync<InvalidOperationException>(() => JobInstance.StartAsync(Cluster, "one", services => services
            .AddSingleton(new MigrationScript(log.Add, Task.FromException(new InvalidOperationException("no such table"))))
            .AddHostedService<Serving>()
            .AddStartupTask<Migration>("shop/migrate")));
        Assert.Equal("no such table", fault.Message);
        Assert.Equal(["begins"], log);
        Assert.NotNull(await Cluster.CreateClient().Locks.TryAcquireAsync("shop/migrate"));
    }

    private static ScheduledJobOptions Read(params (string Name, string Value)[] settings)
    {
        IConfiguration configuration = new ConfigurationBuilder()
            .AddInMemoryCollection(
                settings.GroupBy(one => $"Jobs:X:{one.Name}").Select(one => KeyValuePair.Create(one.Key, (string?)one.Last().Value))).Build();
        ServiceCollection services = new();
        services.AddScheduledJob<WorkingJob>("x", configuration.GetSection("Jobs:X"));
        return services.BuildServiceProvider().GetRequiredService<IOptionsMonitor<ScheduledJobOptions>>().Get("x");
    }

    /// <summary>
    /// Groups log entries by instance while keeping their order, because the entries of the two instances interleave.
    /// </summary>
    private sealed class Stable : IComparer<string>
    {
        public int Compare(string? x, string? y) => string.CompareOrdinal(x![..3], y![..3]);
    }

    private sealed record MigrationScript(Action<string> Report, Task Work);

    private sealed class Migration(MigrationScript script) : StartupTask
    {
        protected override async Task RunAsync(HoldingHandle held, CancellationToken stopping)
        {
            script.Report("begins");
            await script.Work;
            script.Report("has ended");
        }
    }

    private sealed class Filling(MigrationScript script) : StartupTask
    {
        protected override Task RunAsync(HoldingHandle held, CancellationToken stopping)
        {
            script.Report("is filled");
            return Task.CompletedTask;
        }
    }

    private sealed class Serving(MigrationScript script) : IHostedService
    {
        public Task StartAsync(CancellationToken cancellationToken)
        {
            script.Report("serves");
            return Task.CompletedTask;
        }

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
