using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text;
using Coordinator.Client;
using Coordinator.Hosting;
using Coordinator.Tests.Integrations.Hosting.Jobs;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Coordinator.Tests.Integrations.Hosting;

/// <summary>Tests the context, tracing and failure reports of the four kinds of background work.</summary>
public sealed class BackgroundWorkExecutionTests : JobTest
{
    [Fact]
    public async Task All_kinds_of_work_have_a_context_and_a_span_before_they_are_constructed()
    {
        using ActivityListener listener = Listen();
        ConcurrentQueue<string> seen = [];
        AsyncLocal<long> begun = new();
        await StartWithAsync("one", services => services.AddSingleton(new Tenants("a"))
            .AddScoped<Func<CancellationToken, Task>>(scope =>
            {
                WorkContext work = scope.GetRequiredService<WorkContext>();
                seen.Enqueue($"{Activity.Current?.DisplayName}|{work.Name}|{work.Partition}|{work.FencingToken == begun.Value}");
                return _ => Task.CompletedTask;
            })
            .AddStartupTask<Starting>("traced/s", Guard).AddLeaderService<Leading>("traced/l", Guard)
            .AddPartitionedService<Partitioned>("traced/p", options =>
            {
                options.PartitionCount = 1;
                Guard(options);
            })
            .AddScheduledJob<Scheduled>("traced/j", job =>
            {
                job.Schedule = "5s";
                job.UsePartitionSource<TenantSource>();
                Guard(job);
            }));
        await Cluster.AdvanceAsync(TimeSpan.FromSeconds(7));

        Assert.Equal(
            ["job traced/j|traced/j|a|True", "leader traced/l|traced/l||True", "partition traced/p|traced/p|0|True", "startup traced/s|traced/s||True"],
            seen.Order());

        void Guard(IGuardedWorkOptions options) => options.BeginEachWith((_, held) =>
        {
            begun.Value = held.FencingToken;
            return new MemoryStream();
        });
    }

    [Fact]
    public async Task A_secret_in_an_exception_reaches_neither_the_job_history_nor_the_trace()
    {
        using ActivityListener listener = Listen();
        Activity? span = null;
        await StartWithAsync("one", services => services
            .AddSingleton<IConfiguration>(new ConfigurationBuilder().AddInMemoryCollection([new("Db", "Host=db;Password=hunter2")]).Build())
            .AddScoped<Func<CancellationToken, Task>>(_ => _ =>
            {
                span = Activity.Current;
                throw new IOException("Wrong hunter2.", new FormatException("Bad hunter2."));
            })
            .AddScheduledJob<Scheduled>("traced/secret", job => job.Schedule = "5s"));
        await Cluster.AdvanceAsync(TimeSpan.FromSeconds(7));

        JobDescription? failed = await Cluster.CreateClient().Jobs.GetAsync("traced/secret");
        Assert.StartsWith("IOException: Wrong ***. ---> FormatException: Bad ***.", failed!.Runs[0].Message, StringComparison.Ordinal);
        Assert.DoesNotContain("hunter2", span!.StatusDescription + string.Concat(Assert.Single(span.Events).Tags), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_batch_scope_has_the_context_of_its_work_but_a_task_that_tenants_share_has_none()
    {
        ConcurrentQueue<(string? Batch, string? Shared)> seen = [];
        await StartWithAsync("one", services => services
            .AddSingleton(root => new Lazy<Task<string?>>(() => Task.Run(() => ReadPartition(root.CreateScope()))))
            .AddScoped<Func<CancellationToken, Task>>(scope => async _ =>
            {
                string? shared = await scope.GetRequiredService<Lazy<Task<string?>>>().Value;
                IServiceScopeFactory scopes = scope.GetRequiredService<IServiceScopeFactory>();
                seen.Enqueue((ReadPartition(scope.GetRequiredService<WorkContext>().CreateAsyncScope(scopes)), shared));
            })
            .AddPartitionedService<Partitioned>("batches", options => options.PartitionCount = 2));
        await Cluster.AdvanceAsync(TimeSpan.FromSeconds(3));

        Assert.Equal([("0", null), ("1", null)], seen.Order());

        static string? ReadPartition(IServiceScope scope)
        {
            using (scope)
                return scope.ServiceProvider.GetRequiredService<WorkContext>().Partition;
        }
    }

    [Fact]
    public async Task A_failed_run_records_the_root_cause_and_the_trace_within_the_size_limit()
    {
        using ActivityListener listener = Listen();
        Work.Do = (_, _) => throw new InvalidOperationException(new string('ü', 500), new IOException("The disk\nis full."));
        JobInstance one = await StartWithAsync("one", services => services.AddScheduledJob<WorkingJob>("traced/j", job => job.Schedule = "1h"));
        await Cluster.SkipAsync(Hour + Minute);

        string message = (await one.Client.Jobs.GetAsync("traced/j"))!.Runs[0].Message;
        Assert.Matches(@"^InvalidOperationException: ü+[.]{3} ---> IOException: The disk is full\. \(trace [0-9a-f]{32}\)$", message);
        Assert.InRange(Encoding.UTF8.GetByteCount(message), 255, 256);
    }

    [Theory]
    [InlineData(true, ActivityStatusCode.Unset, null)]
    [InlineData(false, ActivityStatusCode.Error, "Stopped")]
    public async Task The_span_of_a_stopped_run_is_an_error_unless_a_user_stopped_it(bool isRequested, ActivityStatusCode status, string? error)
    {
        using ActivityListener listener = Listen();
        Activity? span = null;
        Work.Do = (run, stopping) =>
        {
            span = Activity.Current;
            return Work.UntilReportedAsync(run, stopping);
        };
        JobInstance one = await StartWithAsync("one", services => services.AddScheduledJob<WorkingJob>("traced/stop", job =>
            (job.Schedule, job.TimeLimit) = ("1h", 5 * Minute)));
        await Cluster.SkipAsync(Hour + Minute);

        if (isRequested)
            Assert.True(await one.Client.Jobs.StopRunAsync("traced/stop"));
        await Cluster.SkipAsync(5 * Minute);

        Assert.Equal(("Stopped", status, error), (span!.GetTagItem("coordinator.outcome") as string, span.Status, span.GetTagItem("error.type") as string));
    }

    [Fact]
    public async Task A_leader_service_is_degraded_while_it_keeps_failing_and_after_it_has_returned()
    {
        bool fails = true;
        JobInstance one = await StartLeaderAsync(1, stopping => fails ? throw new IOException("No disk.") : Work.UntilReportedAsync(null!, stopping));
        await Cluster.AdvanceAsync(TimeSpan.FromSeconds(10));
        Assert.EndsWith("IOException: No disk.", await CheckAsync(one), StringComparison.Ordinal);
        fails = false;
        await Cluster.SkipAsync(3 * Minute);
        Assert.Null(await CheckAsync(one));
        Work.End();
        await Cluster.AdvanceAsync(TimeSpan.FromSeconds(1));
        Assert.Contains("returned without being canceled", await CheckAsync(one), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(1, 2)]
    [InlineData(2, 1)]
    [InlineData(2, 3)]
    public async Task Instances_with_a_new_number_of_leaders_wait_for_the_old_leaders(int before, int after)
    {
        JobInstance old = await StartLeaderAsync(before, IdleAsync), next = await StartLeaderAsync(after, IdleAsync);
        LeaderService<Leading> service = next.Services.GetRequiredService<LeaderService<Leading>>();
        await Cluster.AdvanceAsync(TimeSpan.FromSeconds(5));
        Assert.False(service.IsLeading);
        Assert.Contains($"Leaders is {after}", await CheckAsync(next), StringComparison.Ordinal);
        await old.DisposeAsync();
        await Cluster.AdvanceAsync(TimeSpan.FromSeconds(3));
        Assert.True(service.IsLeading);
        Assert.Null(await CheckAsync(next));

        static Task IdleAsync(CancellationToken stopping) => Task.Delay(Timeout.Infinite, stopping);
    }

    /// <summary>Samples only the work of this class, because other tests run at the same time.</summary>
    private static ActivityListener Listen()
    {
        ActivityListener listener = new()
        {
            ShouldListenTo = source => source.Name == "Coordinator.Hosting",
            Sample = (ref ActivityCreationOptions<ActivityContext> span) =>
                span.Name.Contains(" traced/", StringComparison.Ordinal) ? ActivitySamplingResult.AllData : ActivitySamplingResult.None,
        };
        ActivitySource.AddActivityListener(listener);
        return listener;
    }

    private static async Task<string?> CheckAsync(JobInstance instance) =>
        (await instance.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync(check => check.Tags.Contains("leaders")))
            .Entries["coordinator-leaders"] is { Status: HealthStatus.Degraded } entry ? entry.Description : null;

    private Task<JobInstance> StartLeaderAsync(int leaders, Func<CancellationToken, Task> work) => StartWithAsync($"{leaders}", services => services
        .AddHealthChecks().AddCoordinator().Services.AddSingleton(work).AddLeaderService<Leading>("reports", options => options.Leaders = leaders));

    private sealed class Starting(Func<CancellationToken, Task> work) : StartupTask
    {
        protected override Task RunAsync(HoldingHandle held, CancellationToken stopping) => work(stopping);
    }

    private sealed class Leading(Func<CancellationToken, Task> work) : LeaderBackgroundService
    {
        protected override Task ExecuteAsync(HoldingHandle leadership, CancellationToken stoppingToken) => work(stoppingToken);
    }

    private sealed class Partitioned(Func<CancellationToken, Task> work) : PartitionedService
    {
        protected override Task ExecuteAsync(PartitionHandle partition, CancellationToken stoppingToken) => work(stoppingToken);
    }

    private sealed class Scheduled(Func<CancellationToken, Task> work) : ScheduledJob
    {
        protected override Task RunAsync(JobRun run, CancellationToken stopping) => work(stopping);
    }
}
