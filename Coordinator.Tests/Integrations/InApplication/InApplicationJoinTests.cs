using System.Collections.Concurrent;
using Coordinator.Client;
using Coordinator.Configuration;
using Coordinator.Hosting;
using Coordinator.Server.Instances;
using Coordinator.Tests.Client;
using Coordinator.Tests.EndToEnd;
using Coordinator.Tests.PackageRuns;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Coordinator.Tests.Integrations.InApplication;

/// <summary>Tests an instance that uses the primary instance before its own silo runs.</summary>
[Trait("Category", "Slow")]
public sealed class InApplicationJoinTests(PostgresServer server) : InApplicationTest(server)
{
    private const int Unavailable = 4501;
    private const int StillStopping = 4506;
    private const int CannotTakeOver = 4556;
    private const string NoWorkers = "At least one worker is required.";

    [Fact]
    public async Task The_last_old_instance_serves_a_joining_instance_until_that_instance_is_ready()
    {
        using NotedLogs logs = new();
        HostApplicationBuilder builder = Builder();
        builder.Logging.AddProvider(logs);
        IHost old = await StartPrimaryAsync(builder);
        using SiloGate gate = new();
        IHost joining = await JoinAsync(gate);
        LockHandle held = await Of(joining).Locks.AcquireAsync("orders");
        Assert.Null(await Of(old).Locks.TryAcquireAsync("orders"));

        Task stopping = StopAsync(old);
        await Task.WhenAny(stopping, logs.FirstAsync(StillStopping));

        Assert.False(stopping.IsCompleted);
        await PutAsync(joining, "2");
        HealthReportEntry readiness = await CheckReadinessAsync(joining);
        Assert.Equal((HealthStatus.Unhealthy, "Coordinator is still starting in this instance."), (readiness.Status, readiness.Description));

        gate.Open();
        await stopping;
        await PutAsync(joining, "3");
        Assert.True(held.IsHeld);
        await UntilAsync(async () => (await CheckReadinessAsync(joining)).Status == HealthStatus.Healthy);
    }

    [Fact]
    [Trait("Category", "Processes")]
    [LinuxOnly]
    public async Task A_joining_instance_keeps_its_lock_when_the_last_old_instance_is_killed()
    {
        using UserProcess old = StarvingInstance.Start(ConnectionString, Folder);
        await old.ReadAsync("ready");
        using SiloGate gate = new();
        IHost joining = await JoinAsync(gate);
        LockHandle held = await Of(joining).Locks.AcquireAsync("orders");

        UnixSignals.Send(old.Pid, UnixSignal.Kill);
        gate.Open();

        await PutAsync(joining, "2");
        Assert.True(held.IsHeld);
    }

    [Fact]
    public async Task A_joining_instance_follows_a_takeover_without_its_silo()
    {
        IHost old = await StartPrimaryAsync(Builder(), shutdownTimeout: TimeSpan.FromSeconds(2));
        await StartAsync();
        using SiloGate gate = new();
        IHost joining = await JoinAsync(gate);
        LockHandle held = await Of(joining).Locks.AcquireAsync("orders");

        await StopAsync(old);

        await PutAsync(joining, "2");
        Assert.True(held.IsHeld);
    }

    [Fact]
    [Trait("Category", "Processes")]
    [LinuxOnly]
    public async Task A_joining_instance_follows_the_takeover_from_a_paused_instance_without_its_silo()
    {
        using UserProcess old = StarvingInstance.Start(ConnectionString, Folder);
        await old.ReadAsync("ready");
        await StartAsync();
        using SiloGate gate = new();
        IHost joining = await JoinAsync(gate);
        await PutAsync(joining, "1");

        UnixSignals.Send(old.Pid, UnixSignal.Stop);

        await PutAsync(joining, "2");
        Assert.Equal("2"u8.ToArray(), (await Of(joining).Configuration.GetAsync("a"))?.Value.ToArray());
    }

    [Fact]
    public async Task The_last_old_instance_keeps_waiting_while_the_silo_of_a_joining_instance_restarts()
    {
        using NotedLogs logs = new();
        HostApplicationBuilder builder = Builder();
        builder.Logging.AddProvider(logs);
        IHost old = await StartPrimaryAsync(builder);
        using SiloGate gate = new() { Failure = "The silo is broken." };
        IHost joining = await JoinAsync(gate);
        LockHandle held = await Of(joining).Locks.AcquireAsync("orders");
        gate.Open();
        await UntilAsync(() => gate.Warnings.Any(warning => warning.Id == Unavailable));

        Task stopping = StopAsync(old);
        await Task.WhenAny(stopping, logs.FirstAsync(StillStopping));

        Assert.False(stopping.IsCompleted);
        gate.Failure = null;
        await stopping;
        await PutAsync(joining, "2");
        Assert.True(held.IsHeld);
    }

    [Fact]
    public async Task A_program_that_never_starts_its_host_takes_a_lock_and_leaves_without_a_warning()
    {
        IHost primary = await StartPrimaryAsync(Builder());
        using SiloGate gate = new();
        using IHost program = JoiningBuilder(gate).Build();

        await (await Of(program).Locks.AcquireAsync("migration")).ReleaseAsync();
        Task leaving = ((IAsyncDisposable)program).DisposeAsync().AsTask();
        gate.Open();
        await leaving;

        await primary.Services.GetRequiredService<InstanceAvailabilityTracker>().Running!.JoiningInstances!.CloseAsync().WaitAsync(TimeSpan.FromSeconds(30));
        Assert.Empty(gate.Warnings);
    }

    [Fact]
    public async Task The_log_and_the_readiness_check_report_a_silo_that_fails_after_the_start()
    {
        const string Cause = "The silo is broken.";
        await StartPrimaryAsync(Builder());
        using SiloGate gate = new() { Failure = Cause };
        IHost joining = await JoinAsync(gate);
        LockHandle held = await Of(joining).Locks.AcquireAsync("orders");

        gate.Open();

        await UntilAsync(() => gate.Warnings.Any(warning => warning.Id == Unavailable && warning.Text.Contains(Cause, StringComparison.Ordinal)));
        HealthReportEntry readiness = await CheckReadinessAsync(joining);
        Assert.Equal(HealthStatus.Unhealthy, readiness.Status);
        Assert.Contains(Cause, readiness.Description, StringComparison.Ordinal);

        gate.Failure = null;
        await UntilAsync(async () => (await CheckReadinessAsync(joining)).Status == HealthStatus.Healthy);
        Assert.True(held.IsHeld);
    }

    [Fact]
    [Trait("Category", "Long"), Trait("Category", "Extended")]
    public async Task A_silo_that_never_starts_is_logged_and_delays_the_stop_of_the_primary_instance_for_a_limited_time()
    {
        IHost old = await StartPrimaryAsync(Builder(), shutdownTimeout: Timeout.InfiniteTimeSpan);
        using SiloGate gate = new();
        await JoinAsync(gate);

        await StopAsync(old).WaitAsync(TimeSpan.FromSeconds(90));

        await UntilAsync(() => gate.Warnings.Any(warning => warning.Id == CannotTakeOver));
    }

    [Fact]
    public async Task The_start_waits_for_the_silo_if_the_primary_instance_is_draining()
    {
        IHost primary = await StartPrimaryAsync(Builder());
        primary.Services.GetRequiredService<IHostApplicationLifetime>().StopApplication();
        using SiloGate gate = new();

        Task starting = JoinAsync(gate);
        await gate.Reached.WaitAsync(WaitTimeout);

        Assert.False(starting.IsCompleted);
        gate.Open();
        await starting;
    }

    [Fact]
    public async Task The_start_waits_for_the_silo_if_the_application_has_a_large_heap()
    {
        await StartPrimaryAsync(Builder());
        using SiloGate gate = new();
        HostApplicationBuilder builder = Empty();
        builder.Configuration.AddInMemoryCollection([new("ConnectionStrings:shop", ConnectionString)]);
        builder.AddCoordinator("shop", options => options.DataFolder = Folder);
        builder.Services.AddSingleton<ILoggerFactory>(gate);
        byte[] cache = GC.AllocateUninitializedArray<byte>(300 << 20);
        IHost joining = Add(builder);

        Task starting = joining.StartAsync();
        await gate.Reached.WaitAsync(WaitTimeout);
        GC.KeepAlive(cache);

        Assert.False(joining.Services.GetRequiredService<InstanceLifecycleDriver>().Status.IsJoining);
        Assert.False(starting.IsCompleted);
        gate.Open();
        await starting;
    }

    [Fact]
    public async Task A_joining_instance_follows_its_settings_before_and_after_its_silo_starts()
    {
        IHost old = await StartPrimaryAsync(Builder());
        await Of(old).Configuration.PutAsync("app/Workers", "1");
        using SiloGate gate = new();
        IHost joining = await JoinWithSettingsAsync(gate);
        IConfiguration settings = joining.Services.GetRequiredService<IConfiguration>();

        await Of(old).Configuration.PutAsync("app/Workers", "2");
        await UntilAsync(() => settings["Workers"] == "2");

        gate.Open();
        await StopAsync(old);
        await PutAsync(joining, "2");
        await Of(joining).Configuration.PutAsync("app/Workers", "3");
        await UntilAsync(() => settings["Workers"] == "3");
        Assert.Empty(gate.Warnings);
    }

    [Fact]
    public async Task A_joining_instance_validates_a_change_without_its_silo()
    {
        IHost primary = await StartPrimaryAsync(Builder());
        await Of(primary).Configuration.PutAsync("app/Workers", "1");
        using SiloGate gate = new();
        await JoinWithSettingsAsync(gate);
        await UntilAsync(async () => (await Of(primary).Configuration.FindInstancesAsync("app/")).Count == 1);

        CoordinatorException rejected = await Assert.ThrowsAnyAsync<CoordinatorException>(
            () => Of(primary).Configuration.RollOutAsync("app/", [new("Workers", "0")], "canary"));

        Assert.Contains(NoWorkers, rejected.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_settings_of_a_joining_instance_follow_a_takeover_without_its_silo()
    {
        IHost old = await StartPrimaryAsync(Builder(), shutdownTimeout: TimeSpan.FromSeconds(2));
        await Of(old).Configuration.PutAsync("app/Workers", "1");
        await StartAsync();
        using SiloGate gate = new();
        IHost joining = await JoinWithSettingsAsync(gate);

        await StopAsync(old);
        await PutAsync(joining, "2");
        await Of(joining).Configuration.PutAsync("app/Workers", "2");

        await UntilAsync(() => joining.Services.GetRequiredService<IConfiguration>()["Workers"] == "2");
    }

    private static async Task<HealthReportEntry> CheckReadinessAsync(IHost instance) =>
        (await instance.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync()).Entries["coordinator-ready"];

    private async Task<IHost> StartPrimaryAsync(HostApplicationBuilder builder, TimeSpan? shutdownTimeout = null)
    {
        builder.Services.Configure<HostOptions>(options => options.ShutdownTimeout = shutdownTimeout ?? options.ShutdownTimeout);
        IHost primary = await StartAsync(builder);
        await PutAsync(primary, "1");
        return primary;
    }

    private async Task<IHost> JoinAsync(SiloGate gate)
    {
        IHost joining = Add(JoiningBuilder(gate));
        await joining.StartAsync();
        return joining;
    }

    private async Task<IHost> JoinWithSettingsAsync(SiloGate gate)
    {
        HostApplicationBuilder builder = JoiningBuilder(gate);
        builder.Configuration.AddInMemoryCollection([new("Coordinator:Labels", "canary")]);
        await Task.Run(() => builder.Configuration.AddCoordinator("app/"));
        builder.Services.AddOptions<PoolOptions>().Bind(builder.Configuration).Validate(pool => pool.Workers > 0, NoWorkers).ValidateOnStart();

        IHost joining = Add(builder);
        await joining.StartAsync();
        Assert.True(joining.Services.GetRequiredService<InstanceLifecycleDriver>().Status.IsJoining);
        return joining;
    }

    private HostApplicationBuilder JoiningBuilder(SiloGate gate)
    {
        HostApplicationBuilder builder = Builder();
        builder.Services.AddSingleton<ILoggerFactory>(gate);
        builder.Services.AddHealthChecks().AddCoordinator(options => options.Timeout = TimeSpan.FromMilliseconds(500));
        return builder;
    }

    private sealed class PoolOptions
    {
        public int Workers { get; set; }
    }

    /// <summary>Blocks a starting silo when it creates its first Orleans logger, and records all warnings.</summary>
    private sealed class SiloGate : ILoggerFactory, ILogger
    {
        private readonly TaskCompletionSource _reached = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private readonly TaskCompletionSource _opened = new();

        public ConcurrentQueue<(int Id, string Text)> Warnings { get; } = [];

        /// <summary>The message with which the silo fails after the gate has opened, or null.</summary>
        public string? Failure { get; set; }

        public Task Reached => _reached.Task;

        public void Open() => _opened.TrySetResult();

        public ILogger CreateLogger(string categoryName)
        {
            if (categoryName.StartsWith("Orleans.", StringComparison.Ordinal))
            {
                _reached.TrySetResult();
                _opened.Task.Wait();
                if (Failure is { } failure)
                    throw new InvalidOperationException(failure);
            }

            return this;
        }

        public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

        public IDisposable? BeginScope<TState>(TState state) where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Warning;

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
        {
            if (IsEnabled(logLevel))
                Warnings.Enqueue((eventId.Id, formatter(state, exception)));
        }

        public void Dispose() => Open();
    }
}
