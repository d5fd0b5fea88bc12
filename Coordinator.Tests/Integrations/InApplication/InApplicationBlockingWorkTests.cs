using Coordinator.InApplication;
using Coordinator.Tests.Client;
using Coordinator.Tests.EndToEnd;
using Coordinator.Tests.PackageRuns;
using Coordinator.Tests.Postgres;

namespace Coordinator.Tests.Integrations.InApplication;

/// <summary>Tests that an application that blocks its thread pool keeps its locks and can acquire more.</summary>
[Trait("Category", "Slow")]
[Trait("Category", "Processes")]
public sealed class InApplicationBlockingWorkTests(PostgresServer server) : InApplicationTest(server)
{
    [Theory]
    [InlineData(InstanceConnections.Direct)]
    [InlineData(InstanceConnections.ThroughDatabase)]
    public async Task A_single_instance_serves_synchronous_callers_parallel_loops_and_sleeping_jobs(InstanceConnections connections)
    {
        using UserProcess application = BlockingApplication.Start(ConnectionString, Folder, connections);
        await application.ReadAsync("ready");

        await ExpectAsync(application, "callers", $"acquired {BlockingApplication.Callers}");

        await ExpectAsync(application, "parallel", "starved");
        await ExpectAsync(application, "use", "served");
        await CloseConnectionsAsync();
        await ExpectAsync(application, "use", "served");
        await ExpectAsync(application, "", "held True");

        await ExpectAsync(application, "jobs", $"billed {BlockingApplication.Tenants}");
    }

    [Fact]
    public async Task An_applications_own_silo_serves_synchronous_callers_parallel_loops_and_sleeping_jobs()
    {
        using UserProcess application = BlockingApplication.Start(ConnectionString, Folder, connections: null);
        await application.ReadAsync("ready");

        await ExpectAsync(application, "callers", $"acquired {BlockingApplication.Callers}");
        await ExpectAsync(application, "parallel", "starved");
        await ExpectAsync(application, "use", "served");
        await ExpectAsync(application, "", "held True");
        await ExpectAsync(application, "jobs", $"billed {BlockingApplication.Tenants}");
    }

    [Fact]
    public async Task Two_starved_instances_exchange_messages_and_the_primary_role_through_the_database()
    {
        using UserProcess primary = BlockingApplication.Start(ConnectionString, Folder, InstanceConnections.ThroughDatabase);
        await primary.ReadAsync("ready");
        await ExpectAsync(primary, "parallel", "starved");
        using UserProcess other = BlockingApplication.Start(ConnectionString, Folder, InstanceConnections.ThroughDatabase);
        await other.ReadAsync("ready");
        await ExpectAsync(other, "parallel", "starved");

        await ExpectAsync(other, "use", "served");
        await ExpectAsync(primary, "use", "served");

        UnixSignals.Send(primary.Pid, UnixSignal.Stop);
        await ExpectAsync(other, "use", "served");
        UnixSignals.Send(primary.Pid, UnixSignal.Continue);
        await ExpectAsync(primary, "use", "served");

        await ExpectAsync(other, "", "held True");
        await ExpectAsync(primary, "", "held True");
    }

    [Fact]
    [Trait("Category", "Long")]
    [Trait("Category", "Extended")]
    public async Task Direct_instances_join_a_starved_primary_and_a_starved_standby_follows_a_takeover()
    {
        using UserProcess primary = BlockingApplication.Start(ConnectionString, Folder, InstanceConnections.Direct);
        await primary.ReadAsync("ready");
        await ExpectAsync(primary, "parallel", "starved");

        using UserProcess standby = BlockingApplication.Start(ConnectionString, Folder, InstanceConnections.Direct);
        await PutAsync(await StartAsync(), "joined");
        await standby.ReadAsync("ready");
        await ExpectAsync(primary, "use", "served");

        await ExpectAsync(standby, "parallel", "starved");
        UnixSignals.Send(primary.Pid, UnixSignal.Stop);
        await ExpectAsync(standby, "use", "served");
        await ExpectAsync(standby, "", "held True");
    }

    /// <summary>Makes the instance reconnect and reactivate its peer.</summary>
    private Task CloseConnectionsAsync() =>
        ExecuteAsync("SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()");

    private static async Task ExpectAsync(UserProcess application, string input, string output)
    {
        application.Write(input);
        Assert.Equal(output, await application.ReadAsync());
    }
}
