using System.Collections.Concurrent;
using Coordinator.Client;
using Coordinator.Hosting;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;

namespace Coordinator.Tests.Integrations.Hosting.Jobs;

/// <summary>Tests jobs that are registered as a delegate or by <see cref="Type"/>.</summary>
public sealed class JobRegistrationTests : JobTest
{
    private static readonly IConfigurationSection Hourly =
        new ConfigurationBuilder().AddInMemoryCollection([new("Job:Schedule", "1h")]).Build().GetSection("Job");

    private readonly ConcurrentQueue<string> _seen = new();

    [Fact]
    public async Task A_delegate_receives_its_run_and_the_services_of_the_scope_of_that_run()
    {
        ConcurrentQueue<Scoped> scoped = new();
        await StartWithAsync("one", services => services.AddScoped<Scoped>().AddKeyedSingleton("europe", "keyed").AddScheduledJob(
            Name, "1h",
            (Scoped service, JobRun run, HoldingHandle held, WorkContext work, [FromKeyedServices("europe")] string region, Uri? none, int size = 7) =>
            {
                scoped.Enqueue(service);
                _seen.Enqueue($"{run.ScheduledFor.Hour} {held == run} {work.Name} {region} {none is null} {size} {service.IsDisposed}");
            }));

        await Cluster.SkipAsync(2 * Hour);

        Assert.Equal([$"1 True {Name} keyed True 7 False", $"2 True {Name} keyed True 7 False"], _seen);
        Assert.Equal(2, scoped.Distinct().Count(service => service.IsDisposed));
    }

    [Theory]
    [InlineData("void")]
    [InlineData("Task")]
    [InlineData("Task<T>")]
    [InlineData("ValueTask")]
    [InlineData("ValueTask<T>")]
    [InlineData("Task<Task<T>>")]
    [InlineData("ValueTask<Task>")]
    [InlineData("extension method")]
    public async Task A_run_ends_with_the_outcome_of_its_delegate(string kind)
    {
        Delegate run = kind switch
        {
            "void" => new Action(() => throw new FormatException("Bad data.")),
            "Task" => async Task () => await Cluster.Time.FailLaterAsync(default),
            "Task<T>" => (CancellationToken stopping) => Cluster.Time.FailLaterAsync(stopping),
            "ValueTask" => async ValueTask () => await Cluster.Time.FailLaterAsync(default),
            "ValueTask<T>" => async ValueTask<int> () => await Cluster.Time.FailLaterAsync(default),
            "Task<Task<T>>" => () => Task.FromResult(Cluster.Time.FailLaterAsync(default)),
            "ValueTask<Task>" => () => ValueTask.FromResult<Task>(Cluster.Time.FailLaterAsync(default)),
            _ => new Func<CancellationToken, Task<int>>(Cluster.Time.FailLaterAsync),
        };
        await StartWithAsync("one", services => services.AddScheduledJob(Name, Hourly, run));

        await Cluster.SkipAsync(Hour + 2 * Minute);

        JobRunDescription failed = Assert.Single((await DescribeAsync()).Runs);
        Assert.Equal((JobRunOutcome.Failed, "FormatException: Bad data."), (failed.Outcome, failed.Message));
        JobFailureDescription failure = Assert.Single(await Cluster.CreateClient().Jobs.ListFailuresAsync().ToListAsync());
        Assert.DoesNotContain("Invoke", failure.StackTrace, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_delegate_is_canceled_as_its_options_specify()
    {
        await StartWithAsync("one", services => services.AddScheduledJob(
            Name, "1h", (CancellationToken stopping) => Task.Delay(Hour, Cluster.Time, stopping), job => job.TimeLimit = Minute));

        await Cluster.SkipAsync(Hour + 2 * Minute);

        Assert.Equal([JobRunOutcome.Stopped], await OutcomesAsync());
    }

    [Fact]
    public async Task A_missing_service_fails_host_startup_unless_the_job_is_disabled()
    {
        InvalidOperationException e = await Assert.ThrowsAsync<InvalidOperationException>(
            () => StartWithAsync("one", services => services.AddScheduledJob(Name, "1h", (Scoped basket) => { })));
        await StartWithAsync("two", services => services.AddScheduledJob(Name, "1h", (Scoped basket) => { }, job => job.Enabled = false));

        Assert.StartsWith($"Job \"{Name}\" cannot receive its parameter \"basket\"", e.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_delegate_whose_end_cannot_be_awaited_is_rejected()
    {
        Func<Task> single = () => Task.CompletedTask;
        (Delegate Run, string Problem)[] cases =
        [
            (async void () => await Task.Yield(), "async void"),
            (() => Task.CompletedTask.ConfigureAwait(false), "does not await"),
            (() => AsyncEnumerable.Empty<int>(), "does not await"),
            (Iterate, "iterator"),
            (single + single, "several methods"),
            ((ref int count) => count++, "by value"),
        ];

        Assert.All(cases, one => Assert.Contains(
            one.Problem, Assert.Throws<ArgumentException>("run", () => new ServiceCollection().AddScheduledJob(Name, "1h", one.Run)).Message));

        static IEnumerable<int> Iterate()
        {
            yield return 1;
        }
    }

    [Fact]
    public async Task A_job_class_can_be_registered_by_type()
    {
        Type discovered = typeof(WorkingJob);
        await StartWithAsync("one", services => services.AddScheduledJob(discovered, "a", job => job.Schedule = "1h").AddScheduledJob(discovered, "b", Hourly));

        await Cluster.SkipAsync(Hour);

        Assert.Equal(["a", "b"], Work.Runs.Select(run => run.Name).Order());
    }

    [Theory]
    [InlineData(typeof(string))]
    [InlineData(typeof(ScheduledJob))]
    [InlineData(typeof(Generic<>))]
    public void A_type_that_is_not_a_job_class_is_rejected(Type type) =>
        Assert.Throws<ArgumentException>("jobType", () => new ServiceCollection().AddScheduledJob(type, Name, Hourly));

    private sealed class Scoped : IDisposable
    {
        public bool IsDisposed { get; private set; }

        public void Dispose() => IsDisposed = true;
    }

    private sealed class Generic<T> : ScheduledJob
    {
        protected override Task RunAsync(JobRun run, CancellationToken stopping) => Task.CompletedTask;
    }
}

internal static class FailingWorkExtensions
{
    public static async Task<int> FailLaterAsync(this TimeProvider time, CancellationToken stopping)
    {
        await Task.Delay(TimeSpan.FromMinutes(1), time, stopping);
        throw new FormatException("Bad data.");
    }
}
