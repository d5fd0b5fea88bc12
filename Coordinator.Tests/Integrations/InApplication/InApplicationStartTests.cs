using System.Net;
using System.Net.Sockets;
using Coordinator.Client;
using Coordinator.Grains.Orleans;
using Coordinator.InApplication;
using Coordinator.Server.Instances;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Npgsql;

namespace Coordinator.Tests.Integrations.InApplication;

/// <summary>Tests how an instance starts, and what its callers and its log learn when it cannot.</summary>
public sealed class InApplicationStartTests(PostgresServer server) : InApplicationTest(server)
{
    private const int HostFailed = 11;
    private const int ClusterAwaited = 4025;
    private const int Joined = 4500;
    private const int JoinedThroughDatabase = 4507;
    private const int Unavailable = 4501;
    private const int KeepsStoredMode = 4523;

    private static readonly TimeSpan Brief = TimeSpan.FromMilliseconds(200);

    [Fact]
    public async Task A_lock_between_Build_and_Run_starts_the_instance_and_stays_held()
    {
        HostApplicationBuilder builder = Builder();
        builder.Services.Configure<CoordinatorClientOptions>(options => options.SessionTtl = WaitTimeout);
        IHost instance = Add(builder);
        await using LockHandle migrating = await Of(instance).Locks.AcquireAsync("migrations", WaitTimeout);
        await instance.StartAsync();
        await PutAsync(instance, "1");
        Assert.False(migrating.LostToken.IsCancellationRequested);
        Assert.True(await IsTrueAsync("SELECT count(*) = 1 FROM coordinator_orleans.member"));
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task The_first_request_outlasts_a_slow_start_and_a_host_that_never_ran_leaves_the_cluster()
    {
        await OrleansTables.InstallAsync(ConnectionString, CancellationToken.None);
        await ExecuteAsync(
            """
            CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM pg_sleep(2.2); RETURN NULL; END $$;
            CREATE TRIGGER slow AFTER INSERT ON coordinator_orleans.instance_key
            FOR EACH ROW WHEN (length(NEW.hash) = 32 AND NEW.seen_at = now()) EXECUTE FUNCTION slow()
            """);
        HostApplicationBuilder builder = Builder();
        builder.Services.Configure<CoordinatorClientOptions>(options => options.RequestTimeout = TimeSpan.FromSeconds(10));
        using (IHost instance = builder.Build())
        {
            // A request that does not wait for the lock normally times out after 2 s.
            await using LockHandle? migrating = await Of(instance).Locks.TryAcquireAsync("migrations");
            Assert.NotNull(migrating);
        }
        Assert.True(await IsTrueAsync("SELECT bool_and(status = 6) FROM coordinator_orleans.member"));
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task An_explicit_wait_outlasts_a_database_that_accepts_connections_late()
    {
        string role = $"{Database}_late";
        await ExecuteAsync($"CREATE ROLE {role} LOGIN PASSWORD 'secret' CONNECTION LIMIT 0; GRANT CREATE ON DATABASE {Database} TO {role}");
        using NotedLogs logs = new();
        HostApplicationBuilder builder = Builder(new NpgsqlConnectionStringBuilder(ConnectionString) { Username = role, Password = "secret" }.ConnectionString);
        builder.Logging.AddProvider(logs);
        builder.Services.Configure<CoordinatorClientOptions>(options => options.RequestTimeout = TimeSpan.FromSeconds(2));
        Task<LockHandle> acquiring = Of(Add(builder)).Locks.AcquireAsync("migrations", 2 * WaitTimeout);

        await Task.WhenAny(acquiring, logs.FirstAsync(ClusterAwaited));
        await ExecuteAsync($"ALTER ROLE {role} CONNECTION LIMIT -1");

        await using LockHandle migrating = await acquiring;
    }

    [Fact]
    public async Task The_exception_of_a_request_names_a_wrong_password()
    {
        string wrong = new NpgsqlConnectionStringBuilder(ConnectionString) { Password = "wrong" }.ConnectionString;
        Assert.Contains("password authentication failed", await FailureAsync(Builder(wrong)), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(InstanceConnections.Direct)]
    [InlineData(InstanceConnections.ThroughDatabase)]
    [Trait("Category", "Slow")]
    public async Task The_reported_cause_names_a_connection_limit_and_follows_a_later_failure(InstanceConnections connections)
    {
        string role = $"{Database}_limited";
        await ExecuteAsync($"CREATE ROLE {role} LOGIN PASSWORD 'secret'; GRANT CREATE ON DATABASE {Database} TO {role}");
        HostApplicationBuilder builder = Builder(new NpgsqlConnectionStringBuilder(ConnectionString) { Username = role, Password = "secret" }.ConnectionString);
        builder.Services.Configure<InstanceOptions>(options => options.Connections = connections);
        IHost instance = await StartAsync(builder);
        InstanceAvailabilityTracker availability = instance.Services.GetRequiredService<InstanceAvailabilityTracker>();
        using CancellationTokenSource timeout = new(WaitTimeout);
        async Task UntilReportedAsync(string cause)
        {
            while (availability.Problem?.Contains(cause, StringComparison.Ordinal) != true)
                await Task.Delay(20, timeout.Token);
        }

        await PutAsync(instance, "0");
        // The peer cannot reconnect, while the connection to the other tables usually keeps working.
        await ExecuteAsync($"ALTER ROLE {role} CONNECTION LIMIT 0");
        // The writer's heartbeat names both schemas.
        await ExecuteAsync(
            $"""
            SELECT pg_terminate_backend(pid) FROM pg_stat_activity
            WHERE usename = '{role}' AND (query NOT LIKE '%coordinator_orleans%' OR query LIKE '%coordinator.peer%')
            """);
        // An idle peer does not use its database, so only a request reveals the failure.
        Task writing = Of(instance).Configuration.PutAsync("b", "0");
        await UntilReportedAsync("too many connections");
        await ExecuteAsync($"ALTER ROLE {role} PASSWORD 'changed'");
        await ExecuteAsync($"SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = '{role}'");
        await UntilReportedAsync("password authentication failed");
        await ExecuteAsync($"ALTER ROLE {role} PASSWORD 'secret' CONNECTION LIMIT 10");
        await PutAsync(instance, "1");
        await writing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
    }

    [Fact]
    public async Task A_direct_mode_that_was_only_written_back_keeps_the_stored_mode_and_logs_a_warning()
    {
        await OrleansTables.InstallAsync(ConnectionString, CancellationToken.None);
        await ExecuteAsync("INSERT INTO coordinator_orleans.instance_keeper (one) VALUES (true)");
        using NotedLogs logs = new();
        HostApplicationBuilder builder = Builder();
        builder.Logging.AddProvider(logs);
        builder.Services.Configure<InstanceOptions>(options => options.Connections = builder.Configuration.GetValue("Mode", options.Connections));

        await StartAsync(builder);

        await logs.FirstAsync(KeepsStoredMode).WaitAsync(WaitTimeout);
        Assert.True(await IsThroughDatabaseAsync());
    }

    [Theory]
    [InlineData(InstanceConnections.Direct)]
    [InlineData(InstanceConnections.ThroughDatabase)]
    public async Task The_exception_of_a_request_names_a_rejected_server_and_the_log_claims_no_success(InstanceConnections connections)
    {
        // A newer version of the schema is rejected only after the silo has started, like the server's settings.
        await ExecuteAsync(
            "CREATE SCHEMA coordinator; CREATE TABLE coordinator.schema_version (version integer); INSERT INTO coordinator.schema_version VALUES (1000)");
        using NotedLogs logs = new();
        HostApplicationBuilder builder = Builder();
        builder.Logging.AddProvider(logs);
        builder.Services.Configure<InstanceOptions>(options => options.Connections = connections);
        Assert.Contains("schema has version 1000", await FailureAsync(builder), StringComparison.Ordinal);
        Assert.False(logs.FirstAsync(Joined).IsCompleted || logs.FirstAsync(JoinedThroughDatabase).IsCompleted);
    }

    [Fact]
    public async Task The_exception_of_a_request_names_the_end_of_the_grace_period()
    {
        HostApplicationBuilder builder = Builder();
        builder.Services.Configure<InstanceOptions>(options => options.Connections = InstanceConnections.ThroughDatabase);
        await StopAsync(await StartAsync(builder));
        // Rewriting this row makes the database look like a restored dump.
        await ExecuteAsync("UPDATE coordinator.cluster SET groups = groups");
        CoordinatorClient client = Of(await StartAsync());

        Exception[] failures =
        [
            await Assert.ThrowsAsync<CoordinatorException>(() => client.Locks.TryAcquireAsync("orders")),
            await Assert.ThrowsAsync<CoordinatorException>(() => client.Locks.AcquireAsync("orders", Brief)),
            await Assert.ThrowsAsync<CoordinatorException>(() => client.Leases.TryAcquireAsync("nightly", "test", WaitTimeout)),
        ];
        Assert.All(failures, failure => Assert.Matches(@"until \d{4}-\d\d-\d\d \d\d:\d\d:\d\dZ, the end of the grace period", failure.Message));
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task Stopping_during_the_start_logs_no_failure()
    {
        // A member that does not respond keeps the instance in its start.
        using TcpListener unresponsive = new(IPAddress.Loopback, 0);
        unresponsive.Start();
        await OrleansTables.InstallAsync(ConnectionString, CancellationToken.None);
        await ExecuteAsync(
            $"""
            INSERT INTO coordinator_orleans.membership VALUES ('coordinator', 2);
            INSERT INTO coordinator_orleans.member
            VALUES ('coordinator', '127.0.0.1', {((IPEndPoint)unresponsive.LocalEndpoint).Port}, 1, 'other', 'host', 3, 0, NULL, now(), now())
            """);
        using NotedLogs logs = new();
        HostApplicationBuilder builder = Builder();
        builder.Logging.AddProvider(logs);
        IHost instance = Add(builder);
        // Start through a request, so that only the silo's own host can log a failed start.
        Task reading = Of(instance).Configuration.GetAsync("a");
        using TcpClient probe = await unresponsive.AcceptTcpClientAsync().WaitAsync(WaitTimeout);

        await instance.Services.GetRequiredService<InApplicationSiloHost>().StoppedAsync(CancellationToken.None);
        await Assert.ThrowsAsync<ObjectDisposedException>(() => reading);
        Assert.False(logs.FirstAsync(Unavailable).IsCompleted || logs.FirstAsync(HostFailed).IsCompleted);
    }

    [Theory]
    [InlineData(null, null)]
    [InlineData("Direct", InstanceConnections.Direct)]
    [InlineData("throughdatabase", InstanceConnections.ThroughDatabase)]
    public void Binding_the_options_chooses_a_connection_mode_only_if_the_key_is_set(string? value, InstanceConnections? chosen)
    {
        using ConfigurationManager configuration = new();
        configuration.AddInMemoryCollection([new("Port", "17400")]);
        if (value is not null)
            configuration["Connections"] = value;
        InstanceOptions options = new();
        configuration.Bind(options);
        configuration.Bind(options);
        Assert.Equal(chosen, options.ChosenConnections);
        Assert.Equal(chosen ?? InstanceConnections.Direct, options.Connections);
    }

    [Theory]
    [InlineData("development", true)]
    [InlineData("TEST", true)]
    [InlineData("Testing", true)]
    [InlineData("IntegrationTests", true)]
    [InlineData("e2e-test", true)]
    [InlineData("Latest", false)]
    [InlineData("Staging", false)]
    [InlineData("Production", false)]
    public void Test_environments_are_recognized_by_the_last_word_of_their_name(string name, bool isRecognized) =>
        Assert.Equal(isRecognized, Host.CreateEmptyApplicationBuilder(new() { EnvironmentName = name }).Environment.IsDevelopmentOrTest());

    private async Task<string> FailureAsync(HostApplicationBuilder builder)
    {
        using NotedLogs logs = new();
        builder.Logging.AddProvider(logs);
        builder.Services.Configure<CoordinatorClientOptions>(options => options.RequestTimeout = Brief);
        IHost instance = await StartAsync(builder);
        await logs.FirstAsync(Unavailable).WaitAsync(WaitTimeout);
        // Waiting cannot fix these failures, so even an infinite wait ends.
        Task acquiring = Of(instance).Locks.AcquireAsync("orders", Timeout.InfiniteTimeSpan);
        return (await Assert.ThrowsAsync<CoordinatorTimeoutException>(() => acquiring.WaitAsync(WaitTimeout))).Message;
    }
}
