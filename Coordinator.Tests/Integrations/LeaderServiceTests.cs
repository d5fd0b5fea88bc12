using System.Collections.Concurrent;
using Coordinator.Client;
using Coordinator.Hosting;
using Coordinator.Tests.Client;
using Coordinator.Tests.Links;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Coordinator.Tests.Integrations;

/// <summary>Leader services of several hosts, as the instances of an application.</summary>
public sealed class LeaderServiceTests(ServedGroup group) : IClassFixture<ServedGroup>
{
    private static readonly TimeSpan Patience = ServedGroup.Patience;

    // So long that whoever leads next was let, and didn't wait for an expiry.
    private static readonly TimeSpan LongTtl = TimeSpan.FromMinutes(10);

    [Fact]
    public async Task An_instance_that_stops_lets_go_before_its_other_services_stop()
    {
        WorkerScript first = new();
        WorkerScript second = new();
        TaskCompletionSource othersStop = new(TaskCreationOptions.RunContinuationsAsynchronously);
        using IHost one = await StartAsync("stop", first, services => services.AddHostedService(_ => new SlowStop(othersStop.Task)));
        Term led = await first.NextAsync();
        using IHost other = await StartAsync("stop", second);

        Task stopping = one.StopAsync();
        Term next = await second.NextAsync();

        Assert.False(stopping.IsCompleted);
        Assert.True(led.Ended.Task.IsCompleted);
        Assert.True(next.Token > led.Token);
        othersStop.SetResult();
        await stopping.WaitAsync(Patience);
        await other.StopAsync();
    }

    [Fact]
    public async Task After_a_fault_another_instance_leads_and_the_faulty_one_campaigns_again()
    {
        RecordedLog log = new();
        TaskCompletionSource fault = new(TaskCreationOptions.RunContinuationsAsynchronously);
        WorkerScript first = new((_, _) => fault.Task);
        WorkerScript second = new();
        using IHost one = await StartAsync("fault", first, services => services.AddSingleton<ILoggerFactory>(log));
        Term failed = await first.NextAsync();
        using IHost other = await StartAsync("fault", second);
        while ((await group.Client.Elections.DescribeAsync("fault"))!.Waiters.Count == 0)
            await Task.Yield();

        first.Work = WorkerScript.UntilToldAsync;
        fault.SetException(new InvalidOperationException("no disk"));
        Term next = await second.NextAsync();
        await other.StopAsync();
        Term again = await first.NextAsync();

        Assert.True(failed.Token < next.Token && next.Token < again.Token);
        Assert.Contains(log.Lines, line => line is (4210, LogLevel.Error, _) && line.Text.Contains("\"fault\"", StringComparison.Ordinal));
        await one.StopAsync();
    }

    [Fact]
    public async Task Two_never_run_with_a_valid_token_when_the_connection_is_lost()
    {
        await using LinkRelay relay = group.Relay();
        WorkerScript cutOff = new(IgnoreItsTokenAsync);
        Term? led = null;
        bool wasValid = true;
        WorkerScript second = new()
        {
            // The token is cancelled by a thread, which may be late. HostedClientTests has its order, on virtual time.
            Begun = _ => wasValid = led!.Leadership.IsHeld || !led.Stopping.WaitHandle.WaitOne(Patience),
        };
        TimeSpan ttl = TimeSpan.FromSeconds(2);
        using IHost one = await StartAsync("cut", cutOff, address: ServedGroup.AddressOf(relay), ttl: ttl);
        led = await cutOff.NextAsync();
        using IHost other = await StartAsync("cut", second, ttl: ttl);

        relay.GoSilent();
        Term next = await second.NextAsync();

        Assert.False(wasValid);
        // It still runs, as it never looks: its token is what the guarded resource refuses.
        Assert.False(led.Ended.Task.IsCompleted);
        Assert.True(next.Token > led.Token);
        Assert.Equal(1, cutOff.Terms);
        _ignoring.SetResult();
        await led.EndedAsync();
        relay.Speak();
        await other.StopAsync();
        Assert.True((await cutOff.NextAsync()).Token > next.Token);
        cutOff.Work = WorkerScript.UntilToldAsync;
        await one.StopAsync();
    }

    [Fact]
    public async Task As_many_instances_lead_as_are_wanted()
    {
        WorkerScript[] scripts = [new(), new(), new()];
        IHost[] hosts = await Task.WhenAll(scripts.Select(script => StartAsync("several", script, options: two => two.Leaders = 2)));
        Task<Term>[] terms = [.. scripts.Select(script => script.NextAsync())];
        Task<Term> first = await Task.WhenAny(terms);
        Task<Term> second = await Task.WhenAny(terms.Except([first]));
        Task<Term> third = terms.Except([first, second]).Single();
        HoldingDescription? semaphore = await group.Client.Semaphores.DescribeAsync("several");
        Assert.Equal((2, 2), (semaphore!.Limit, semaphore.Holders.Count));
        Assert.False(third.IsCompleted);

        LeaderService<TestWorker> seen = hosts[0].Services.GetRequiredService<LeaderService<TestWorker>>();
        using CancellationTokenSource patience = new(Patience);
        await foreach (IReadOnlyList<Leader> leaders in seen.ObserveAsync(patience.Token))
        {
            if (leaders.Count == 2)
                break;
        }
        await hosts[Array.IndexOf(terms, first)].StopAsync();
        await third;

        foreach (IHost host in hosts)
        {
            await host.StopAsync();
            host.Dispose();
        }
    }

    [Fact]
    public async Task Changes_of_leader_can_be_followed()
    {
        WorkerScript first = new();
        WorkerScript second = new();
        using IHost one = await StartAsync("seen", first, options: options => options.Value = "one");
        await first.NextAsync();
        using IHost other = await StartAsync("seen", second, options: options => options.Value = "two");
        using CancellationTokenSource patience = new(Patience);
        while ((await group.Client.Elections.DescribeAsync("seen"))!.Waiters.Count == 0)
            await Task.Delay(10, patience.Token);
        LeaderService<TestWorker> leaders = other.Services.GetRequiredService<LeaderService<TestWorker>>();
        List<string> seen = [];

        await foreach (IReadOnlyList<Leader> now in leaders.ObserveAsync(patience.Token))
        {
            seen.AddRange(now.Select(leader => leader.Value));
            if (seen is ["one"])
            {
                Assert.False(leaders.IsLeading);
                await one.StopAsync(patience.Token);
            }
            if (seen.Contains("two"))
                break;
        }

        Assert.Equal(["one", "two"], seen);
        await second.NextAsync();
        Assert.True(leaders.IsLeading);
        await other.StopAsync();
        Assert.False(leaders.IsLeading);
    }

    [Fact]
    public async Task A_service_that_returns_is_done_on_its_instance()
    {
        WorkerScript first = new((_, _) => Task.CompletedTask);
        WorkerScript second = new();
        using IHost one = await StartAsync("done", first);
        Term done = await first.NextAsync();
        using IHost other = await StartAsync("done", second);

        Assert.True((await second.NextAsync()).Token > done.Token);
        await other.StopAsync();
        // Nobody is left that wants it.
        Assert.Null(await group.Client.Elections.DescribeAsync("done"));
        Assert.Equal(1, first.Terms);
        await one.StopAsync();
    }

    [Fact]
    public async Task A_service_hears_that_it_leads_no_longer_while_its_own_callback_on_the_handle_blocks()
    {
        using ManualResetEventSlim gate = new();
        // Before the test hears of the term: on a token that is cancelled already, the service itself would block.
        WorkerScript script = new() { Begun = term => term.Leadership.LostToken.Register(gate.Wait) };
        using IHost host = await StartAsync("blocked", script);
        Term led = await script.NextAsync();

        Assert.True(await group.Client.Elections.ForceReleaseAsync("blocked", "a test"));
        await led.EndedAsync();

        Assert.False(gate.IsSet);
        gate.Set();
        await host.StopAsync();
    }

    [Fact]
    public async Task A_service_that_ignores_its_token_makes_its_process_be_restarted()
    {
        TaskCompletionSource ignoring = new(TaskCreationOptions.RunContinuationsAsynchronously);
        WorkerScript script = new((_, _) => ignoring.Task);
        using IHost host = await StartAsync("ignored", script, services => services.AddHealthChecks().AddCoordinator(),
            options: options => options.StopTimeout = TimeSpan.FromMilliseconds(1));
        HealthCheckService health = host.Services.GetRequiredService<HealthCheckService>();
        Term led = await script.NextAsync();
        Assert.Equal(HealthStatus.Healthy, (await health.CheckHealthAsync()).Status);

        Assert.True(await group.Client.Elections.RequestReleaseAsync("ignored", "maintenance"));
        HealthReport report;
        do
            report = await health.CheckHealthAsync().WaitAsync(Patience);
        while (report.Status == HealthStatus.Healthy);

        Assert.True(led.Stopping.WaitHandle.WaitOne(Patience));
        KeyValuePair<string, HealthReportEntry> failed = Assert.Single(report.Entries, entry => entry.Value.Status != HealthStatus.Healthy);
        Assert.Equal("coordinator-live", failed.Key);
        Assert.Contains("\"ignored\"", failed.Value.Description, StringComparison.Ordinal);
        script.Work = WorkerScript.UntilToldAsync;
        ignoring.SetResult();
        Assert.True((await script.NextAsync()).Token > led.Token);
        Assert.Equal(HealthStatus.Healthy, (await health.CheckHealthAsync()).Status);
        await host.StopAsync();
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task Nobody_else_leads_while_the_service_goes_on_after_its_hosts_time_to_stop(int leaders)
    {
        TaskCompletionSource ignoring = new(TaskCreationOptions.RunContinuationsAsynchronously);
        WorkerScript script = new((_, _) => ignoring.Task);
        string name = $"late {leaders}";
        IHost host = await StartAsync(
            name, script, services => services.Configure<HostOptions>(options => options.ShutdownTimeout = TimeSpan.FromMilliseconds(1)),
            options: options => options.Leaders = leaders);
        Term led = await script.NextAsync();

        await host.StopAsync().WaitAsync(Patience);
        host.Dispose();

        Assert.False(led.Ended.Task.IsCompleted);
        Assert.False(led.Leadership.IsHeld);
        CoordinatorHoldings holdings = leaders == 1 ? group.Client.Elections : group.Client.Semaphores;
        Assert.Equal(led.Token, Assert.Single((await holdings.DescribeAsync(name))!.Holders).FencingToken);
        ignoring.SetResult();
        await led.EndedAsync();
        Assert.True(await holdings.ForceReleaseAsync(name, "a test's end"));
    }

    [Fact]
    public async Task One_service_can_have_several_elections()
    {
        WorkerScript script = new();
        using IHost host = await StartAsync("part/1", script, services => services.AddLeaderService<TestWorker>("part/2"));

        Term[] terms = [await script.NextAsync(), await script.NextAsync()];

        Assert.Equal(["part/1", "part/2"], terms.Select(term => term.Leadership.Name).Order());
        Assert.Equal("part/1", host.Services.GetRequiredService<LeaderService<TestWorker>>().Name);
        Assert.True(host.Services.GetRequiredKeyedService<LeaderService<TestWorker>>("part/2").IsLeading);
        await host.StopAsync();
    }

    [Fact]
    public async Task A_host_that_is_stopped_tells_all_its_leader_services_at_once()
    {
        using CountdownEvent told = new(2);
        WorkerScript script = new(async (leadership, stopping) =>
        {
            await Task.WhenAny(WorkerScript.UntilToldAsync(leadership, stopping));
            told.Signal();
            while (!told.IsSet)
                await Task.Delay(10, CancellationToken.None);
        });
        using IHost host = await StartAsync("told/1", script, services => services.AddLeaderService<TestWorker>("told/2"));
        Term[] terms = [await script.NextAsync(), await script.NextAsync()];

        await host.StopAsync().WaitAsync(Patience);

        Assert.True(told.IsSet);
        Assert.All(terms, term => Assert.True(term.Ended.Task.IsCompletedSuccessfully));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task One_that_is_held_up_by_what_it_does_when_told_does_not_hold_up_the_others(bool isApplicationStopped)
    {
        using CountdownEvent told = new(2);
        ConcurrentQueue<bool> together = [];
        WorkerScript script = new(async (_, stopping) =>
        {
            TaskCompletionSource ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
            using CancellationTokenRegistration blocks = stopping.Register(() =>
            {
                told.Signal();
                together.Enqueue(told.Wait(Patience / 4));
                ended.SetResult();
            });
            await ended.Task;
        });
        using IHost host = await StartAsync("blocked/1", script, services => services.AddLeaderService<TestWorker>("blocked/2"));
        await script.NextAsync();
        await script.NextAsync();

        if (isApplicationStopped)
            host.Services.GetRequiredService<IHostApplicationLifetime>().StopApplication();
        await host.StopAsync().WaitAsync(Patience);

        Assert.Equal([true, true], together);
    }

    [Fact]
    public async Task A_service_that_hears_of_its_end_in_another_form_has_not_failed()
    {
        RecordedLog log = new();
        Queue<Exception> forms = new([new InvalidOperationException("A library's own.", new OperationCanceledException()), new LockLostException("refused")]);
        WorkerScript script = new(async (leadership, stopping) =>
        {
            Exception form = forms.Dequeue();
            await Task.WhenAny(WorkerScript.UntilToldAsync(leadership, stopping));
            throw form;
        });
        using IHost host = await StartAsync("orderly", script, services => services.AddSingleton<ILoggerFactory>(log));
        Term first = await script.NextAsync();
        Assert.True(await group.Client.Elections.RequestReleaseAsync("orderly", "maintenance"));
        await first.EndedAsync();
        Term second = await script.NextAsync();
        await host.StopAsync().WaitAsync(Patience);

        Assert.True(second.Ended.Task.IsCompleted);
        Assert.DoesNotContain(log.Lines, line => line.Level >= LogLevel.Warning);
    }

    [Fact]
    public async Task Who_leads_goes_on_being_told_after_a_refusal_that_passes()
    {
        ServiceCollection services = new();
        services.AddSingleton<CoordinatorClient>(new ClientOf(new SemaphoresRefusedOnce()));
        services.AddLeaderService<TestWorker>("refused", options => options.Leaders = 2);
        await using ServiceProvider provider = services.BuildServiceProvider();
        using CancellationTokenSource patience = new(Patience);

        await foreach (IReadOnlyList<Leader> leaders in provider.GetRequiredService<LeaderService<TestWorker>>().ObserveAsync(patience.Token))
        {
            Assert.Empty(leaders);
            break;
        }
    }

    private sealed class ClientOf(CoordinatorSemaphores semaphores) : CoordinatorClient
    {
        public override CoordinatorSemaphores Semaphores => semaphores;
    }

    private sealed class SemaphoresRefusedOnce : CoordinatorSemaphores
    {
        private int _asked;

        public override Task<HoldingDescription?> DescribeAsync(string name, CancellationToken cancellationToken = default) => _asked++ == 0
            ? Task.FromException<HoldingDescription?>(new CoordinatorException(ErrorCodes.Overloaded, "Too much to do."))
            : Task.FromResult<HoldingDescription?>(null);
    }

    [Fact]
    public void What_can_be_no_election_is_refused_at_once()
    {
        ServiceCollection services = new();
        Assert.Contains("\"a//b\"", Assert.Throws<ArgumentException>(() => services.AddLeaderService<TestWorker>("a//b")).Message, StringComparison.Ordinal);
        Assert.Equal("Leaders", Assert.Throws<ArgumentOutOfRangeException>(
            () => services.AddLeaderService<TestWorker>("a", options => options.Leaders = 0)).ParamName);
    }

    private readonly TaskCompletionSource _ignoring = new(TaskCreationOptions.RunContinuationsAsynchronously);

    private Task IgnoreItsTokenAsync(HoldingHandle leadership, CancellationToken stopping) =>
        _ignoring.Task.IsCompleted ? WorkerScript.UntilToldAsync(leadership, stopping) : _ignoring.Task;

    private async Task<IHost> StartAsync(
        string name, WorkerScript script, Action<IServiceCollection>? configure = null, string? address = null,
        TimeSpan? ttl = null, Action<LeaderServiceOptions>? options = null)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddCoordinatorClient(client =>
        {
            client.Endpoints.Add(address ?? group.Address);
            client.SessionTtl = ttl ?? LongTtl;
        });
        builder.Services.AddSingleton(script);
        builder.Services.AddScoped<ScopedPart>();
        builder.Services.AddLeaderService<TestWorker>(name, leader =>
        {
            leader.RetryDelay = TimeSpan.FromMilliseconds(10);
            options?.Invoke(leader);
        });
        configure?.Invoke(builder.Services);
        IHost host = builder.Build();
        await host.StartAsync();
        return host;
    }

    private sealed class SlowStop(Task allowed) : IHostedService
    {
        public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => allowed;
    }
}
