using Coordinator.Client;
using Coordinator.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Coordinator.Tests.Integrations.Hosting.Jobs;

/// <summary>Tests the outcome of work that returns normally after its token was canceled.</summary>
public sealed class InterruptedRunTests : JobTest
{
    private const string Interrupted = "returned after it was canceled";

    [Theory]
    [InlineData("class")]
    [InlineData("delegate")]
    [InlineData("source")]
    public async Task A_run_that_a_shutdown_interrupts_is_a_failure_and_is_not_retried(string form)
    {
        Work.Do = UntilCanceledAsync;
        JobInstance one = await StartWithAsync("one", Register);
        await Cluster.SkipAsync(Hour + Minute);
        JobInstance two = await StartWithAsync("two", Register);
        Task stopping = one.StopAsync();
        await Cluster.AdvanceAsync(TimeSpan.FromSeconds(21));
        await stopping;
        await Cluster.SkipAsync(10 * Minute);

        JobFailureDescription failure = Assert.Single(await two.Client.Jobs.ListFailuresAsync().ToListAsync());
        Assert.Equal((JobRunOutcome.Stopped, false), (failure.Run.Outcome, failure.IsRetrying));
        Assert.Contains(Interrupted, failure.Run.Message, StringComparison.Ordinal);
        Assert.Contains(Interrupted, await ProblemAsync(two), StringComparison.Ordinal);
        Assert.Single(Work.Runs);
        Assert.Single(one.Log.Lines, line => line.Id == 4296);

        void Register(IServiceCollection services)
        {
            if (form == "delegate")
            {
                services.AddScheduledJob(Name, "1h", (JobRun run, CancellationToken token) => Work.BeginAsync(run, "", token), job => job.Retries = 3);
                return;
            }
            services.AddSingleton(new Tenants(["a"])).AddScheduledJob<WorkingJob>(Name, job =>
            {
                (job.Schedule, job.Retries) = ("1h", 3);
                if (form == "source")
                    job.UsePartitionSource<TenantSource>();
            });
        }
    }

    [Theory]
    [InlineData(StoppedInstance.HandOver, LostRun.GiveUp)]
    [InlineData(StoppedInstance.Finish, LostRun.StartAgain)]
    public async Task An_interrupted_run_starts_again_if_the_job_allows_a_handover(StoppedInstance onStop, LostRun onLostRun)
    {
        Work.Do = (run, token) => run.Attempt == 1 ? UntilCanceledAsync(run, token) : Task.CompletedTask;
        JobInstance one = await StartAsync("one", job => (job.OnStop, job.OnLostRun) = (onStop, onLostRun));
        await Cluster.SkipAsync(Hour + Minute);
        await StartAsync("two", job => (job.OnStop, job.OnLostRun) = (onStop, onLostRun));
        Task stopping = one.StopAsync();
        await Cluster.AdvanceAsync(TimeSpan.FromSeconds(25));
        await stopping;

        Assert.Equal([JobRunOutcome.HandedOver, JobRunOutcome.Succeeded], await OutcomesAsync());
        Assert.Equal(["one", "two"], Work.Instances);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_run_that_returns_after_a_stop_or_its_time_limit_is_stopped_and_not_retried(bool isRequested)
    {
        Work.Do = UntilCanceledAsync;
        JobInstance one = await StartAsync("one", job => (job.TimeLimit, job.Retries, job.OnLostRun) = (5 * Minute, 3, LostRun.StartAgain));
        await Cluster.SkipAsync(Hour + Minute);
        if (isRequested)
            Assert.True(await one.Client.Jobs.StopRunAsync(Name));
        await Cluster.SkipAsync(20 * Minute);

        Assert.Equal([JobRunOutcome.Stopped], await OutcomesAsync());
        Assert.Equal(isRequested ? 0 : 1, (await DescribeAsync()).UnresolvedFailures);
        Assert.Contains(Interrupted, await ProblemAsync(one), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(false, JobRunOutcome.Succeeded)]
    [InlineData(true, JobRunOutcome.Failed)]
    public async Task A_canceled_run_that_is_marked_as_completed_succeeds_unless_it_throws(bool throws, JobRunOutcome outcome)
    {
        Work.Do = async (run, token) =>
        {
            await UntilCanceledAsync(run, token);
            run.MarkCompleted();
            if (throws)
                throw new IOException("No printer.");
        };
        JobInstance one = await StartAsync("one", job => job.OnStop = StoppedInstance.HandOver);
        await Cluster.SkipAsync(Hour + Minute);
        await one.StopAsync();

        Assert.Equal([outcome], await OutcomesAsync());
        Assert.Null((await DescribeAsync()).Pending);
    }

    [Fact]
    public async Task A_delegate_without_a_token_succeeds_after_its_time_limit()
    {
        await StartWithAsync("one", services => services
            .AddScheduledJob(Name, "1h", () => Task.Delay(10 * Minute, Cluster.Time), job => job.TimeLimit = Minute));
        await Cluster.SkipAsync(Hour + 11 * Minute);

        JobRunDescription run = Assert.Single((await DescribeAsync()).Runs);
        Assert.Equal((JobRunOutcome.Succeeded, ""), (run.Outcome, run.Message));
    }

    [Fact]
    public async Task A_cancellation_during_the_disposal_of_the_scope_does_not_interrupt_the_run()
    {
        await StartWithAsync("one", services => services.AddScoped(_ => new SlowDisposal(Cluster.Time))
            .AddScheduledJob(Name, "1h", (SlowDisposal service, CancellationToken token) => Task.CompletedTask, job => job.TimeLimit = Minute));
        await Cluster.SkipAsync(Hour + 11 * Minute);

        JobRunDescription run = Assert.Single((await DescribeAsync()).Runs);
        Assert.Equal((JobRunOutcome.Succeeded, ""), (run.Outcome, run.Message));
    }

    [Fact]
    public async Task A_startup_task_that_returns_after_the_startup_was_aborted_fails_the_startup()
    {
        using CancellationTokenSource abort = new();
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddCoordinatorClient(options => Cluster.Connect(options));
        builder.Services.AddSingleton(abort).AddStartupTask<AbortedTask>("shop/migrate");
        IHost host = builder.Build();
        await using IAsyncDisposable disposal = (IAsyncDisposable)host;

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => host.StartAsync(abort.Token));
    }

    private Task UntilCanceledAsync(JobRun run, CancellationToken stopping) => Task.WhenAny(Work.UntilReportedAsync(run, stopping));

    private sealed class SlowDisposal(TimeProvider time) : IAsyncDisposable
    {
        public async ValueTask DisposeAsync() => await Task.Delay(10 * Minute, time);
    }

    private sealed class AbortedTask(CancellationTokenSource abort) : StartupTask
    {
        protected override Task RunAsync(HoldingHandle held, CancellationToken stopping) => abort.CancelAsync();
    }
}
