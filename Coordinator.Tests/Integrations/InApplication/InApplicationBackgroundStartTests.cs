using Coordinator.Client;
using Coordinator.Configuration;
using Coordinator.Grains.Orleans;
using Coordinator.Hosting;
using Coordinator.InApplication;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Npgsql;

namespace Coordinator.Tests.Integrations.InApplication;

/// <summary>Tests <see cref="InstanceOptions.StartInBackground"/>.</summary>
[Trait("Category", "Slow")]
public sealed class InApplicationBackgroundStartTests(PostgresServer server) : InApplicationTest(server)
{
    private const int Unavailable = 4501;
    private const int StillUnavailable = 4502;
    private const int SettingIgnored = 4524;

    public static TheoryData<InstanceConnections> Modes { get; } = [InstanceConnections.Direct, InstanceConnections.ThroughDatabase];

    [Theory]
    [MemberData(nameof(Modes))]
    public async Task The_host_starts_at_once_while_requests_and_readiness_wait(InstanceConnections connections)
    {
        await using NpgsqlConnection blocking = await BlockStartAsync();
        using NotedLogs logs = new();
        HostApplicationBuilder builder = BackgroundBuilder(connections, logs);
        builder.Services.AddHealthChecks().AddCoordinator(options => options.Timeout = TimeSpan.FromMilliseconds(500));

        IHost instance = await StartAsync(builder);
        Task<LockHandle?> acquiring = Of(instance).Locks.TryAcquireAsync("orders");
        HealthReport health = await CheckHealthAsync(instance);

        Assert.Equal(0, logs.CountOf(StillUnavailable) + logs.CountOf(SettingIgnored));
        Assert.Equal(HealthStatus.Healthy, health.Entries["coordinator-live"].Status);
        Assert.Equal(HealthStatus.Unhealthy, health.Entries["coordinator-ready"].Status);
        Assert.Equal("Coordinator is still starting in this instance.", health.Entries["coordinator-ready"].Description);
        Assert.False(acquiring.IsCompleted);

        await StallAsync(blocking, TimeSpan.Zero);
        await using LockHandle? held = await acquiring;
        Assert.NotNull(held);
        await UntilAsync(async () => (await CheckHealthAsync(instance)).Status == HealthStatus.Healthy);
    }

    [Fact]
    public async Task A_startup_task_delays_the_host_until_Coordinator_has_started()
    {
        await using NpgsqlConnection blocking = await BlockStartAsync();
        using NotedLogs logs = new();
        HostApplicationBuilder builder = BackgroundBuilder(InstanceConnections.ThroughDatabase, logs);
        Migration migration = new();
        builder.Services.AddSingleton(migration).AddStartupTask<Migration>("migrate");

        Task starting = StartAsync(builder);
        await UntilBlockedAsync(blocking);
        Assert.False(starting.IsCompleted);

        await StallAsync(blocking, TimeSpan.Zero);
        await starting.WaitAsync(WaitTimeout);
        Assert.True(migration.HasRun);
    }

    [Theory]
    [MemberData(nameof(Modes))]
    public async Task The_log_the_readiness_check_and_requests_name_the_cause_of_a_failed_start(InstanceConnections connections)
    {
        const string Cause = "password authentication failed";
        using NotedLogs logs = new();
        HostApplicationBuilder builder =
            BackgroundBuilder(connections, logs, new NpgsqlConnectionStringBuilder(ConnectionString) { Password = "wrong" }.ConnectionString);
        builder.Services.Configure<CoordinatorClientOptions>(options => options.RequestTimeout = TimeSpan.FromMilliseconds(200));
        builder.Services.AddHealthChecks().AddCoordinator();

        IHost instance = await StartAsync(builder);
        Task acquiring = Of(instance).Locks.AcquireAsync("orders");

        Assert.Contains(Cause, (await Assert.ThrowsAsync<CoordinatorTimeoutException>(() => acquiring)).Message, StringComparison.Ordinal);
        Assert.Contains(Cause, await logs.FirstAsync(Unavailable).WaitAsync(WaitTimeout), StringComparison.Ordinal);
        Assert.Contains(Cause, (await CheckHealthAsync(instance)).Entries["coordinator-ready"].Description, StringComparison.Ordinal);
    }

    [Theory]
    [MemberData(nameof(Modes))]
    public async Task A_stop_during_the_start_ends_waiting_work_and_logs_no_warning(InstanceConnections connections)
    {
        await using NpgsqlConnection blocking = await BlockStartAsync();
        using NotedLogs logs = new();
        List<string> warnings = [];
        HostApplicationBuilder builder = BackgroundBuilder(connections, logs);
        builder.Logging.AddProvider(new WarningRecorder(warnings));
        builder.Services.AddLeaderService<IdleLeader>("leader");
        builder.Configuration.AddCoordinator("app/");
        IHost instance = await StartAsync(builder);
        Task reading = Of(instance).Configuration.GetAsync("a");
        await UntilBlockedAsync(blocking);

        await StopAsync(instance).WaitAsync(WaitTimeout);

        await Assert.ThrowsAsync<ObjectDisposedException>(() => reading);
        Assert.Empty(warnings);
    }

    [Theory]
    [MemberData(nameof(Modes))]
    public async Task Settings_are_available_at_once_and_include_a_change_during_the_start(InstanceConnections connections)
    {
        using NotedLogs logs = new();
        IHost first = await StartAsync(BackgroundBuilder(connections, logs));
        await Of(first).Configuration.PutAsync("app/Currency", "EUR");
        HostApplicationBuilder builder = BackgroundBuilder(connections, logs);
        builder.Configuration.AddCoordinator("app/");
        await Of(first).Configuration.PutAsync("app/Currency", "CHF");
        Assert.Equal("EUR", builder.Configuration["Currency"]);

        IHost second = await StartAsync(builder);

        await UntilAsync(() => second.Services.GetRequiredService<IConfiguration>()["Currency"] == "CHF");
    }

    private static Task<HealthReport> CheckHealthAsync(IHost instance) => instance.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync();

    private HostApplicationBuilder BackgroundBuilder(InstanceConnections connections, NotedLogs logs, string? connectionString = null)
    {
        HostApplicationBuilder builder = Builder(connectionString);
        builder.Logging.AddProvider(logs);
        builder.Configuration["Coordinator:StartInBackground"] = "true";
        builder.Services.Configure<InstanceOptions>(options => options.UseConnections(connections));
        return builder;
    }

    /// <summary>Locks the table from which a starting instance reads the connection mode.</summary>
    private async Task<NpgsqlConnection> BlockStartAsync()
    {
        await OrleansTables.InstallAsync(ConnectionString, CancellationToken.None);
        return await LockAsync("coordinator_orleans.instance_keeper");
    }

    private Task UntilBlockedAsync(NpgsqlConnection blocking) =>
        UntilAsync(() => IsTrueAsync($"SELECT EXISTS (SELECT FROM pg_locks WHERE NOT granted AND {blocking.ProcessID} = ANY (pg_blocking_pids(pid)))"));

    private sealed class Migration : StartupTask
    {
        public bool HasRun { get; private set; }

        protected override Task RunAsync(HoldingHandle held, CancellationToken stopping)
        {
            HasRun = true;
            return Task.CompletedTask;
        }
    }

    private sealed class IdleLeader : LeaderBackgroundService
    {
        protected override Task ExecuteAsync(HoldingHandle leadership, CancellationToken stoppingToken) => Task.Delay(Timeout.Infinite, stoppingToken);
    }

    private sealed class WarningRecorder(List<string> warnings) : ILoggerProvider, ILogger
    {
        public ILogger CreateLogger(string categoryName) => this;

        public IDisposable? BeginScope<TState>(TState state) where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Warning;

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
        {
            if (!IsEnabled(logLevel))
                return;
            lock (warnings)
                warnings.Add($"{eventId.Id}: {formatter(state, exception)}");
        }

        public void Dispose()
        {
        }
    }
}
