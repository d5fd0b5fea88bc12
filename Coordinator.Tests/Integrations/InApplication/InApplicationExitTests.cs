using System.Globalization;
using Coordinator.Client;
using Coordinator.InApplication;
using Coordinator.Tests.Client;
using Coordinator.Tests.EndToEnd;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Coordinator.Tests.Integrations.InApplication;

/// <summary>Tests that the lock of an exited primary instance is released long before its session's TTL.</summary>
[Trait("Category", "Long")]
[Trait("Category", "Processes")]
public sealed class InApplicationExitTests(PostgresServer server) : InApplicationTest(server)
{
    [LivenessFact]
    public async Task A_running_instance_gets_the_lock_of_a_killed_instance()
    {
        using UserProcess primary = StartHolder(InstanceConnections.Direct);
        long token = long.Parse(await primary.ReadAsync(), CultureInfo.InvariantCulture);
        CoordinatorClient other = await StartInstanceAsync(InstanceConnections.Direct);
        Assert.Null(await other.Locks.TryAcquireAsync("orders"));

        UnixSignals.Send(primary.Pid, UnixSignal.Kill);

        await AssertAcquiresAsync(other, token);
    }

    [LivenessFact]
    public async Task A_restarted_instance_gets_the_lock_of_its_predecessor_without_trying_to_reach_it()
    {
        using UserProcess primary = StartHolder(InstanceConnections.ThroughDatabase);
        long token = long.Parse(await primary.ReadAsync(), CultureInfo.InvariantCulture);
        // Behind a pooler, the database does not show that the primary's connection has closed.
        await ExecuteAsync("UPDATE coordinator_orleans.instance_keeper SET backend = 0");

        UnixSignals.Send(primary.Pid, UnixSignal.Kill);
        await primary.FollowAsync(_ => { }).WaitAsync(WaitTimeout);

        await AssertAcquiresAsync(await StartInstanceAsync(InstanceConnections.ThroughDatabase), token);
        Assert.False(await IsTrueAsync("SELECT EXISTS (SELECT FROM coordinator_orleans.instance_message)"));
    }

    [Fact]
    public async Task Returning_from_Main_commits_the_requested_release_and_no_other()
    {
        using UserProcess primary = UserProcess.Start("return", $"{ConnectionString}\n{Folder}");
        await primary.FollowAsync(_ => { }).WaitAsync(WaitTimeout);

        CoordinatorClient next = await StartInstanceAsync(InstanceConnections.ThroughDatabase);

        Assert.Null(await next.Locks.TryAcquireAsync("held"));
        await using LockHandle? freed = await next.Locks.TryAcquireAsync("disposed");
        Assert.NotNull(freed);
    }

    private static async Task AssertAcquiresAsync(CoordinatorClient client, long formerToken)
    {
        await using LockHandle held = await client.Locks.AcquireAsync("orders", WaitTimeout);
        Assert.True(held.FencingToken > formerToken);
    }

    private UserProcess StartHolder(InstanceConnections connections) => UserProcess.Start("abandon", $"{ConnectionString}\n{Folder}\n{connections}");

    private async Task<CoordinatorClient> StartInstanceAsync(InstanceConnections connections)
    {
        HostApplicationBuilder builder = Builder();
        builder.Services.Configure<InstanceOptions>(options => options.Connections = connections);
        builder.Services.Configure<CoordinatorClientOptions>(options => options.SessionTtl = 2 * WaitTimeout);
        IHost instance = await StartAsync(builder);
        await PutAsync(instance, "ready");
        return Of(instance);
    }
}
