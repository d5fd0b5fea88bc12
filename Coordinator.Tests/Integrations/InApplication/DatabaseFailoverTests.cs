using Coordinator.Configuration;
using Coordinator.Hosting;
using Coordinator.InApplication;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Npgsql;
using Orleans.Hosting;

namespace Coordinator.Tests.Integrations.InApplication;

/// <summary>
/// Tests each way of hosting Coordinator in an application against changes of the database's hosts, login and limits.
/// The failure matrix measures the interruptions.
/// </summary>
public abstract class DatabaseFailoverTests(PostgresServer server, InstanceConnections? connections) : InApplicationTest(server)
{
    [Fact]
    public async Task An_instance_with_live_settings_starts_and_takes_over_while_the_first_host_is_off()
    {
        using UnresponsiveHost off = new();
        await using PostgresProxy on = new(Server.SocketPath);
        // An instance that waited for the first host would outlast the test's timeout.
        string hosts = $"{Server.ConnectionString(Database, $"{off},127.0.0.1:{on.Port}")};Timeout=600";
        IHost first = await StartAsync();
        await PutAsync(first, "1");
        await Of(first).Configuration.PutAsync("shop/Color", "red");
        if (connections is null)
            await StopAsync(first);

        HostApplicationBuilder builder = Builder(hosts);
        builder.Configuration.AddCoordinator("shop/", source => source.StartTimeout = WaitTimeout);
        Assert.Equal("red", builder.Configuration["Color"]);
        IHost second = await StartAsync(builder);
        if (connections is not null)
            await StopAsync(first);
        await PutAsync(second, "2");
        await StopAsync(second);
    }

    [Fact]
    public async Task No_connection_stays_on_a_standby_that_the_endpoint_reached_briefly()
    {
        PostgresServer standby = await Server.MakeStandbyAsync();
        try
        {
            await using PostgresProxy endpoint = new(Server.SocketPath);
            IHost[] instances = await StartAllAsync(Server.ConnectionString(Database, "127.0.0.1", endpoint.Port));
            await UntilAsync(standby, "EXISTS (SELECT FROM pg_tables WHERE schemaname = 'coordinator')");
            await using NpgsqlConnection primary = await Server.ConnectAsync(Database);
            await using NpgsqlCommand position = new("SELECT pg_current_wal_flush_lsn()::text", primary);
            await UntilAsync(standby, $"pg_last_wal_replay_lsn() >= '{await position.ExecuteScalarAsync()}'");

            endpoint.ServerSocket = standby.SocketPath;
            endpoint.CutClients();
            endpoint.DiscardCut();
            await RequireCauseAsync(instances, "read-only standby", () => Task.FromResult(endpoint.ServerSocket = Server.SocketPath));

            await UntilAsync(standby, "NOT EXISTS (SELECT FROM pg_stat_activity WHERE application_name LIKE 'instance%')");
            foreach (IHost instance in instances)
            {
                await PutAsync(instance, "3");
                await StopAsync(instance);
            }
        }
        finally
        {
            await standby.DisposeAsync();
        }
    }

    [Fact]
    public async Task A_user_and_password_that_rotate_together_are_used()
    {
        string before = await CreateLoginAsync("before"), after = await CreateLoginAsync("after");
        await ExecuteAsync($"GRANT {Database}_before TO {Database}_after");
        IHost instance = await StartAsync(before);
        await PutAsync(instance, "1");

        instance.Services.GetRequiredService<IConfiguration>()["ConnectionStrings:shop"] = after;
        await ExecuteAsync($"ALTER ROLE {Database}_before NOLOGIN");
        await ExecuteAsync($"SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE usename = '{Database}_before'");

        await PutAsync(instance, "2");
        Assert.True(await IsTrueAsync($"SELECT EXISTS (SELECT FROM pg_stat_activity WHERE usename = '{Database}_after')"));
    }

    [Theory]
    [InlineData("synchronous_standby_names", "lost", "waiting for a synchronous standby")]
    [InlineData("default_transaction_read_only", "on", "default_transaction_read_only")]
    public async Task Every_instance_names_the_reason_why_the_database_cannot_commit(string setting, string value, string cause)
    {
        IHost[] instances = await StartAllAsync(ConnectionString);

        await Server.ReconfigureAsync($"SET {setting} = '{value}'");

        await RequireCauseAsync(instances, cause, () => Server.ReconfigureAsync($"RESET {setting}"));
    }

    protected override void Register(IHostApplicationBuilder builder, string folder)
    {
        builder.Configuration["Coordinator:DataFolder"] = folder;
        builder.Services.AddHealthChecks().AddCoordinator();
        if (connections is { } mode)
            builder.AddCoordinator("shop", options => (options.DataFolder, options.Connections) = (folder, mode));
        else
            builder.UseOrleans(silo => silo.UseLocalhostClustering(FreePort.Find(), gatewayPort: 0).UseCoordinator("shop"));
    }

    private static async Task RequireCauseAsync(IHost[] instances, string cause, Func<Task> repair)
    {
        Task writing = Task.WhenAll(instances.Select(instance => PutAsync(instance, "2")));
        using CancellationTokenSource timeout = new(WaitTimeout);
        try
        {
            foreach (HealthCheckService health in instances.Select(instance => instance.Services.GetRequiredService<HealthCheckService>()))
            {
                string report;
                do
                {
                    await Task.Delay(100);
                    report = string.Join(' ', (await health.CheckHealthAsync()).Entries.Values.Select(entry => entry.Description));
                }
                while (!report.Contains(cause, StringComparison.Ordinal) && !timeout.IsCancellationRequested);
                Assert.True(report.Contains(cause, StringComparison.Ordinal), report);
            }
        }
        finally
        {
            await repair();
        }
        await writing;
    }

    /// <summary>Starts two instances, or one silo. Their names keep them from sharing a route.</summary>
    private async Task<IHost[]> StartAllAsync(string connectionString)
    {
        IHost[] instances = new IHost[connections is null ? 1 : 2];
        for (int i = 0; i < instances.Length; i++)
            await PutAsync(instances[i] = await StartAsync($"{connectionString};Application Name=instance{i}"), "1");
        return instances;
    }

    private async Task<string> CreateLoginAsync(string name)
    {
        await ExecuteAsync($"CREATE ROLE {Database}_{name} LOGIN PASSWORD '{name}'; GRANT CREATE ON DATABASE {Database} TO {Database}_{name}");
        return $"{ConnectionString};Username={Database}_{name};Password={name}";
    }

    private async Task UntilAsync(PostgresServer on, string condition)
    {
        using CancellationTokenSource timeout = new(WaitTimeout);
        await using NpgsqlConnection connection = await on.ConnectAsync(Database);
        await using NpgsqlCommand command = new($"SELECT {condition}", connection);
        while (await command.ExecuteScalarAsync() is not true)
            await Task.Delay(50, timeout.Token);
    }

    [Trait("Category", "Long")]
    public sealed class Direct(PostgresServer server) : DatabaseFailoverTests(server, InstanceConnections.Direct);

    [Trait("Category", "Long")]
    [Trait("Category", "Extended")]
    public sealed class ThroughDatabase(PostgresServer server) : DatabaseFailoverTests(server, InstanceConnections.ThroughDatabase);

    [Trait("Category", "Long")]
    [Trait("Category", "Extended")]
    public sealed class OwnSilo(PostgresServer server) : DatabaseFailoverTests(server, connections: null);
}
