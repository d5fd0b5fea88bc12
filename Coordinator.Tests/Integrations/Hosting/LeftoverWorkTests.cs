using System.Collections.Concurrent;
using Coordinator.Client;
using Coordinator.Hosting;
using Coordinator.Tests.Integrations.Hosting.Jobs;
using Microsoft.Extensions.DependencyInjection;

namespace Coordinator.Tests.Integrations.Hosting;

/// <summary>Tests that tasks which background work leaves running are canceled before its grant is released.</summary>
public sealed class LeftoverWorkTests : JobTest
{
    private const string Key = "leftover/work";

    private readonly ConcurrentQueue<(HoldingHandle Held, CancellationToken Stopping)> _executions = [];

    private delegate Task WorkBody(HoldingHandle held, CancellationToken stopping);

    [Theory]
    [InlineData("leader", false)]
    [InlineData("leader", true)]
    [InlineData("job", false)]
    [InlineData("job", true)]
    [InlineData("partition", false)]
    [InlineData("partition", true)]
    [InlineData("startup", false)]
    public async Task The_token_of_ended_work_is_canceled_before_the_release_and_LostToken_is_not(string kind, bool fails)
    {
        ConcurrentQueue<bool> wasHeldAtCancellation = [];
        ConcurrentQueue<HoldingHandle> lost = [];
        WorkBody work = (held, stopping) =>
        {
            held.LostToken.Register(() => lost.Enqueue(held));
            _executions.Enqueue((held, stopping));
            stopping.Register(() => wasHeldAtCancellation.Enqueue(held.IsHeld));
            return fails ? throw new IOException("A test.") : Task.CompletedTask;
        };
        JobInstance instance = await StartWithAsync("one", services => Register(kind, services.AddSingleton(work)));
        await Cluster.AdvanceAsync(TimeSpan.FromSeconds(7));

        (HoldingHandle first, CancellationToken token) = _executions.First();
        Assert.True(token.IsCancellationRequested);
        Assert.True(wasHeldAtCancellation.First());

        // A partition keeps its lock between attempts.
        await instance.StopAsync();
        await UntilAsync(() => !first.IsHeld);
        Assert.False(first.LostToken.IsCancellationRequested);
        Assert.DoesNotContain(first, lost);
    }

    [Theory]
    [InlineData("leader")]
    [InlineData("job")]
    [InlineData("partition")]
    [InlineData("startup")]
    public async Task The_cleanup_of_the_scope_can_use_the_token_of_the_work(string kind)
    {
        ConcurrentQueue<bool> wasCanceledAtCleanup = [];
        await StartWithAsync("one", services => Register(kind, services
            .AddScoped(_ => new Cleanup(wasCanceledAtCleanup))
            .AddScoped<WorkBody>(scope => scope.GetRequiredService<Cleanup>().RunAsync)));
        await Cluster.AdvanceAsync(TimeSpan.FromSeconds(7));

        await UntilAsync(() => !wasCanceledAtCleanup.IsEmpty);
        Assert.False(wasCanceledAtCleanup.First());
    }

    private static void Register(string kind, IServiceCollection services) => _ = kind switch
    {
        "leader" => services.AddLeaderService<Leading>(Key),
        "job" => services.AddScheduledJob<Scheduled>(Key, job => job.Schedule = "5s"),
        "partition" => services.AddPartitionedService<Partitioned>(Key, options => options.PartitionCount = 1),
        _ => services.AddStartupTask<Starting>(Key),
    };

    private sealed class Cleanup(ConcurrentQueue<bool> wasCanceled) : IAsyncDisposable
    {
        private CancellationToken _stopping;

        public Task RunAsync(HoldingHandle _, CancellationToken stopping)
        {
            _stopping = stopping;
            return Task.CompletedTask;
        }

        public ValueTask DisposeAsync()
        {
            wasCanceled.Enqueue(_stopping.IsCancellationRequested);
            return ValueTask.CompletedTask;
        }
    }

    private sealed class Starting(WorkBody work) : StartupTask
    {
        protected override Task RunAsync(HoldingHandle held, CancellationToken stopping) => work(held, stopping);
    }

    private sealed class Leading(WorkBody work) : LeaderBackgroundService
    {
        protected override Task ExecuteAsync(HoldingHandle leadership, CancellationToken stoppingToken) => work(leadership, stoppingToken);
    }

    private sealed class Partitioned(WorkBody work) : PartitionedService
    {
        protected override Task ExecuteAsync(PartitionHandle partition, CancellationToken stoppingToken) => work(partition, stoppingToken);
    }

    private sealed class Scheduled(WorkBody work) : ScheduledJob
    {
        protected override Task RunAsync(JobRun run, CancellationToken stopping) => work(run, stopping);
    }
}
