using System.Collections.Concurrent;
using System.Diagnostics;
using Coordinator.Client;
using Coordinator.Hosting;
using Coordinator.Testing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Coordinator.Tests.Testing;

/// <summary>Verifies that simulated time waits for whole work items, regardless of their execution context.</summary>
public sealed class ThreadPoolWorkTests
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Time_waits_for_a_work_item_that_continues_outside_the_context_of_the_test(bool startsInside)
    {
        ExecutionContext outside = ExecutionContext.Capture()!;
        await using TestCluster cluster = new();
        ExecutionContext first = startsInside ? ExecutionContext.Capture()! : outside;
        TaskCompletionSource<DateTimeOffset> ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
        DateTimeOffset due = cluster.Time.GetUtcNow().AddSeconds(1);
        await using ITimer timer = cluster.Time.CreateTimer(
            _ => ThreadPool.UnsafeQueueUserWorkItem(Work, null), null, TimeSpan.FromSeconds(1), Timeout.InfiniteTimeSpan);

        await cluster.AdvanceAsync(TimeSpan.FromSeconds(2));

        Assert.Equal(due, await ended.Task);

        void Work(object? state)
        {
            ExecutionContext.Run(first, _ => { }, null);
            long startedAt = Stopwatch.GetTimestamp();
            while (Stopwatch.GetElapsedTime(startedAt) < TimeSpan.FromMilliseconds(200))
                Thread.SpinWait(100);
            ended.SetResult(cluster.Time.GetUtcNow());
        }
    }

    [Fact]
    public async Task Time_waits_until_every_partition_of_a_source_has_started()
    {
        await using TestCluster cluster = new();
        ConcurrentQueue<string> started = [];
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddSingleton(started).AddCoordinatorClient(cluster.Connect);
        builder.Services.AddPartitionedService<Tenant>("tenants", options => options.UsePartitionSource<TenantList>());
        using IHost host = builder.Build();
        await host.StartAsync();

        await cluster.AdvanceAsync(TimeSpan.FromSeconds(15));

        Assert.Equal(TenantList.Names, started.Order(StringComparer.Ordinal));
    }

    private sealed class TenantList : IPartitionSource
    {
        public static readonly string[] Names = [.. Enumerable.Range(10, 24).Select(number => $"tenant-{number}")];

        public Task<IReadOnlyCollection<string>> GetPartitionsAsync(CancellationToken cancellationToken) =>
            Task.FromResult<IReadOnlyCollection<string>>(Names);
    }

    private sealed class Tenant(ConcurrentQueue<string> started) : PartitionedService
    {
        protected override Task ExecuteAsync(PartitionHandle partition, CancellationToken stoppingToken)
        {
            started.Enqueue(partition.Name);
            return Task.Delay(Timeout.InfiniteTimeSpan, stoppingToken);
        }
    }
}
