using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using Coordinator.Client;
using Coordinator.Hosting;
using Coordinator.Testing;
using Coordinator.Tests.Integrations.Hosting.Jobs;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Coordinator.Tests.Integrations.Hosting;

/// <summary>Tests partitioned services in hosts that use the test kit.</summary>
/// <remarks>The inactivity timeout allows for planning 20,000 partitions on a slow machine.</remarks>
public sealed class PartitionedServiceTests() : JobTest(TimeSpan.FromMinutes(1))
{
    private static readonly TimeSpan Settle = TimeSpan.FromSeconds(8);
    private readonly string _service = $"orders/{Guid.NewGuid():N}";
    private readonly ConcurrentDictionary<PartitionHandle, string> _running = new();
    private Func<PartitionHandle, CancellationToken, Task> _work = (_, stopping) => Task.Delay(Timeout.Infinite, stopping);

    [Fact]
    public async Task Instances_share_the_partitions_and_a_stopping_instance_hands_over_before_it_exits()
    {
        ConcurrentQueue<HoldingHandle> guarded = [];
        JobInstance one = await StartServiceAsync("one", Configure);
        JobInstance two = await StartServiceAsync("two", Configure);
        Assert.Equal((15, 15), (Count("one"), Count("two")));
        Assert.Empty(_running.Keys.Except(guarded));
        Assert.Equal([15, 15], Measure("coordinator.partition.owned"));
        Assert.Equal(10, one.Log.Lines.Count(line => line is { Id: 4660, Level: LogLevel.Information }));

        await one.StopAsync();
        Assert.Equal(0, Count("one"));
        await Cluster.AdvanceAsync(TimeSpan.FromSeconds(2));
        Assert.Equal(30, Count("two"));
        Assert.Null(await CheckAsync(two));
        Assert.DoesNotContain(one.Log.Lines, line => line.Level >= LogLevel.Warning);

        void Configure(PartitionedServiceOptions options)
        {
            options.PartitionCount = 30;
            options.BeginEachWith((_, held) =>
            {
                guarded.Enqueue(held);
                return new MemoryStream();
            });
        }
    }

    [Fact]
    public async Task Work_that_the_shutdown_cancels_before_its_handover_has_not_failed()
    {
        TaskCompletionSource dependency = new(TaskCreationOptions.RunContinuationsAsynchronously), handover = new();
        _work = (_, _) => dependency.Task;
        JobInstance one = await StartServiceAsync("one", options => options.PartitionCount = 1);
        IHostApplicationLifetime lifetime = one.Services.GetRequiredService<IHostApplicationLifetime>();
        // The latest callback runs first, and therefore delays the handover.
        using CancellationTokenRegistration delay = lifetime.ApplicationStopping.Register(() =>
        {
            dependency.SetCanceled();
            handover.Task.Wait(TimeSpan.FromMinutes(1));
        });

        Task stopping = Task.Factory.StartNew(lifetime.StopApplication, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        await Assert.ThrowsAsync<TaskCanceledException>(() => dependency.Task);
        await Cluster.AdvanceAsync(Settle);
        handover.SetResult();
        await stopping;

        Assert.DoesNotContain(one.Log.Lines, line => line.Level >= LogLevel.Warning || line.Id == 4667);
    }

    [Fact]
    public async Task The_next_owner_waits_for_the_lock_delay()
    {
        await StartServiceAsync("one", options => (options.PartitionCount, options.LockDelay) = (1, TimeSpan.FromSeconds(30)));
        await StartServiceAsync("two", options => options.PartitionCount = 1);
        PartitionHandle former = Assert.Single(_running.Keys);
        Cluster.PauseHolder(former);
        await Cluster.AdvanceAsync(TimeSpan.FromSeconds(30));
        Assert.Equal(0, Count("two"));
        await Cluster.AdvanceAsync(TimeSpan.FromSeconds(20));
        Assert.Equal(1, Count("two"));
        await Cluster.ResumeHolderAsync(former);
    }

    [Fact]
    public async Task A_paused_instance_loses_its_partition_and_its_token_is_rejected()
    {
        JobInstance one = await StartServiceAsync("one", options => options.PartitionCount = 1);
        await StartServiceAsync("two", options => options.PartitionCount = 1);
        PartitionHandle former = Assert.Single(_running.Keys);
        await Cluster.PauseHolderAsync(former, TimeSpan.FromSeconds(20));
        await Cluster.AdvanceAsync(Settle);

        TestFence fence = new();
        Assert.True(fence.Admits(Assert.Single(_running.Keys).FencingToken));
        Assert.False(fence.Admits(former.FencingToken));
        Assert.Single(one.Log.Lines, line => line.Id == 4662);
    }

    [Fact]
    public async Task A_source_adds_and_removes_partitions_and_removes_nothing_when_it_fails()
    {
        Tenants tenants = new("a", "b");
        JobInstance one = await StartServiceAsync("one", options =>
        {
            options.UsePartitionSource<TenantSource>();
            options.PartitionRefreshInterval = TimeSpan.FromSeconds(2);
        }, services => services.AddSingleton(tenants));
        tenants.Names = ["b", "c"];
        await Cluster.AdvanceAsync(Settle);
        Assert.Equal(["b", "c"], Names());

        tenants.Query = _ => throw new IOException("The database is down.");
        await Cluster.AdvanceAsync(Settle);
        Assert.Equal(["b", "c"], Names());
        Assert.Contains("The previous names stay in effect", await CheckAsync(one), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_source_that_hangs_at_startup_is_replaced_by_the_stored_names_until_it_returns()
    {
        Tenants tenants = new("a", "b");
        TaskCompletionSource<IReadOnlyCollection<string>> late = new();
        await (await DeployAsync()).DisposeAsync();
        tenants.Query = _ => late.Task;
        JobInstance next = await DeployAsync();
        Assert.Equal(["a", "b"], Names());
        Assert.Contains("has not returned within 5 s", await CheckAsync(next), StringComparison.Ordinal);

        late.SetResult(["b", "c"]);
        await Cluster.AdvanceAsync(Settle);
        Assert.Equal(["b", "c"], Names());
        Assert.Null(await CheckAsync(next));

        Task<JobInstance> DeployAsync() =>
            StartServiceAsync("one", options => options.UsePartitionSource<TenantSource>(), services => services.AddSingleton(tenants));
    }

    [Theory]
    [InlineData(20_000, 5, "20000 names. New names that do not run: 1.")]
    [InlineData(1000, 901, "900000 bytes of names. New names that do not run: 2.")]
    public async Task Past_a_limit_only_new_names_are_rejected_even_after_a_deployment(int count, int length, string message)
    {
        Tenants tenants = new("z");
        await (await DeployAsync()).DisposeAsync();
        tenants.Names = [.. Enumerable.Range(0, count).Select(number => $"{number}".PadRight(length, 'x')), "z"];
        JobInstance next = await DeployAsync();

        Assert.Contains((await next.Client.Partitions.DescribeAsync(_service))!.Partitions, partition => partition.Name == "z");
        Assert.Contains(message, await CheckAsync(next), StringComparison.Ordinal);

        Task<JobInstance> DeployAsync() => StartServiceAsync("one", options =>
        {
            options.UsePartitionSource<TenantSource>();
            options.MaxPartitionsPerInstance = 1;
        }, services => services.AddSingleton(tenants));
    }

    [Fact]
    public async Task Partitions_start_at_a_limited_rate()
    {
        ConcurrentQueue<DateTimeOffset> starts = [];
        _work = (_, stopping) =>
        {
            starts.Enqueue(Cluster.Time.GetUtcNow());
            return Task.Delay(Timeout.Infinite, stopping);
        };
        await StartServiceAsync("one", options => options.PartitionCount = 60);
        Assert.Equal(60, starts.Count);
        Assert.InRange((starts.Max() - starts.Min()).TotalMilliseconds, 250, 2000);
    }

    [Fact]
    public async Task Services_with_one_partition_are_spread_over_the_instances()
    {
        foreach (string name in (string[])["one", "two", "three"])
        {
            await StartServiceAsync(name, options => options.PartitionCount = 1, services =>
            {
                for (int i = 1; i < 12; i++)
                    services.AddPartitionedService<Working>($"small/{i}", options => options.PartitionCount = 1);
            });
        }
        Assert.Equal((4, 4, 4), (Count("one"), Count("two"), Count("three")));
    }

    [Fact]
    public async Task The_health_check_reports_partitions_beyond_the_maximum_until_an_instance_joins()
    {
        JobInstance one = await StartServiceAsync("one", options => (options.PartitionCount, options.MaxPartitionsPerInstance) = (3, 2));
        Assert.Null(await CheckAsync(one));
        await Cluster.AdvanceAsync(TimeSpan.FromSeconds(30));
        Assert.Contains("Partitions that are unowned or still moving to this instance: 1,", await CheckAsync(one), StringComparison.Ordinal);
        Assert.Equal([1], Measure("coordinator.partition.unowned"));

        await StartServiceAsync("two", options => options.PartitionCount = 3);
        Assert.Null(await CheckAsync(one));
    }

    [Fact]
    public async Task Reloads_change_the_count_and_disable_the_work_and_a_stuck_partition_blocks_only_itself()
    {
        _work = (partition, stopping) => partition.Name == "0" ? Work.UntilReportedAsync(null!, default) : Task.Delay(Timeout.Infinite, stopping);
        using ConfigurationManager settings = new();
        settings.AddInMemoryCollection([new("Service:PartitionCount", "2"), new("Service:StopTimeout", "2s")]);
        JobInstance one = await StartWithAsync("one", services => Add(services, "one")
            .ConfigureBackgroundWork(settings.GetSection("Work")).AddPartitionedService<Working>(_service, settings.GetSection("Service")));
        await SetAsync("Service:PartitionCount", "3");
        Assert.Equal(["0", "1", "2"], Names());
        await SetAsync("Work:Enabled", "false");
        Assert.Equal(["0"], Names());
        Assert.EndsWith("although they were canceled: 1.", await CheckAsync(one), StringComparison.Ordinal);
        await SetAsync("Work:Enabled", "true");
        Assert.Equal(["0", "1", "2"], Names());
        await SetAsync("Service:StopTimeout", "5s");
        Assert.Single(one.Log.Lines, line => line.Id == 4242);

        Task SetAsync(string key, string value)
        {
            settings[key] = value;
            ((IConfigurationRoot)settings).Reload();
            return Cluster.AdvanceAsync(Settle);
        }
    }

    [Theory]
    [InlineData(0, false, "PartitionCount is 0. Set it to a number from 1 to 20000")]
    [InlineData(20_001, false, "PartitionCount is 20001.")]
    [InlineData(4, true, "PartitionCount cannot be combined with UsePartitionSource.")]
    public async Task Invalid_options_stop_the_host_from_starting(int count, bool hasSource, string message)
    {
        OptionsValidationException rejected = await Assert.ThrowsAsync<OptionsValidationException>(() => StartServiceAsync("one", options =>
        {
            options.PartitionCount = count;
            if (hasSource)
                options.UsePartitionSource<TenantSource>();
        }));

        Assert.StartsWith($"Partitioned service \"{_service}\": {message}", rejected.Message, StringComparison.Ordinal);
    }

    private static async Task<string?> CheckAsync(JobInstance instance) =>
        (await instance.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync()).Entries["coordinator-partitions"]
            is { Status: HealthStatus.Degraded } entry ? entry.Description : null;

    private int Count(string instance) => _running.Values.Count(name => name == instance);

    private string[] Names() => [.. _running.Keys.Select(partition => partition.Name).Order()];

    private List<int> Measure(string gauge)
    {
        List<int> values = [];
        using MeterListener listener = new();
        listener.InstrumentPublished = (instrument, self) =>
        {
            if (instrument.Name == gauge)
                self.EnableMeasurementEvents(instrument);
        };
        listener.SetMeasurementEventCallback<int>((_, value, tags, _) => values.AddRange(_service.Equals(tags[0].Value) ? [value] : Array.Empty<int>()));
        listener.Start();
        listener.RecordObservableInstruments();
        return values;
    }

    private async Task<JobInstance> StartServiceAsync(string name, Action<PartitionedServiceOptions> configure, Action<IServiceCollection>? add = null)
    {
        JobInstance instance = await StartWithAsync(name, services =>
        {
            Add(services, name).AddPartitionedService<Working>(_service, configure);
            add?.Invoke(services);
        });
        await Cluster.AdvanceAsync(Settle);
        return instance;
    }

    private IServiceCollection Add(IServiceCollection services, string instance) =>
        services.AddHealthChecks().AddCoordinatorPartitions().Services.AddSingleton<Func<PartitionHandle, CancellationToken, Task>>(async (partition, stop) =>
        {
            _running[partition] = instance;
            try
            {
                await _work(partition, stop);
            }
            finally
            {
                _running.TryRemove(partition, out _);
            }
        });

    internal sealed class Working(Func<PartitionHandle, CancellationToken, Task> work) : PartitionedService
    {
        protected override Task ExecuteAsync(PartitionHandle partition, CancellationToken stoppingToken) => work(partition, stoppingToken);
    }
}
