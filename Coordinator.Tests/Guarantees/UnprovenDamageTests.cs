using Coordinator.Client;
using Coordinator.Tests.Guarantees.Deployments;
using Coordinator.Tests.Guarantees.Signals;
using Xunit.Abstractions;

namespace Coordinator.Tests.Guarantees;

/// <summary>Checks that every host ends a quarantine once the I/O error that caused it has ended.</summary>
[Trait("Category", "Long")]
[Trait("Category", "Processes")]
public sealed class UnprovenDamageTests(ITestOutputHelper output)
{
    private const string Quarantined = "is Quarantined";

    [Fact]
    public Task An_application_grants_locks_again_after_the_error() => RunAsync(DeploymentKind.ThroughDatabase, restarts: false);

    [Theory]
    [Trait("Category", "Extended")]
    [InlineData(DeploymentKind.Direct, false)]
    [InlineData(DeploymentKind.Direct, true)]
    [InlineData(DeploymentKind.EmbeddedHost, false)]
    [InlineData(DeploymentKind.ClusterHost, false)]
    [InlineData(DeploymentKind.DatabasePerPeer, false)]
    public Task Every_host_grants_locks_again_after_the_error(DeploymentKind kind, bool restarts) => RunAsync(kind, restarts);

    private async Task RunAsync(DeploymentKind kind, bool restarts)
    {
        DeploymentFixture fixture = new();
        await fixture.RunAsync(kind, EventKind.NeedsOperator, output, deployment => FailAndRepairAsync(deployment, restarts));
        await fixture.DisposeAsync();
    }

    private static async Task FailAndRepairAsync(Deployment deployment, bool restarts)
    {
        CoordinatorClient client = deployment.ConnectRemotely(options => options.SessionTtl = options.RequestTimeout = TimeSpan.FromMinutes(3));
        await client.Configuration.PutAsync("shop/key", "kept");
        if (restarts)
            await deployment.KillProcessesAsync();

        await deployment.ExecuteAsync("CREATE FUNCTION public.fail() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE io_error; END $$");
        await deployment.ExecuteAsync("CREATE TRIGGER fail BEFORE UPDATE ON coordinator.peer FOR EACH ROW EXECUTE FUNCTION public.fail()");
        Task start = restarts ? deployment.StartProcessesAsync() : Task.CompletedTask;
        // A peer notices the error only when it writes.
        Task write = client.Configuration.PutAsync("shop/other", "value");
        await UntilAsync(() => deployment.Log.Contains(Quarantined, StringComparison.Ordinal));
        await deployment.ExecuteAsync("DROP FUNCTION public.fail CASCADE");

        await using LockHandle held = await client.Locks.AcquireAsync("shop/orders", TimeSpan.FromMinutes(2));
        await Task.WhenAll(start, write);
        Assert.Equal("kept", (await client.Configuration.GetAsync("shop/key"))!.GetString());
    }
}
