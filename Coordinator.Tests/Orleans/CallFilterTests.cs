using Coordinator.Client;
using Coordinator.Client.Orleans;
using Coordinator.Tests.Postgres;
using Orleans.Hosting;

namespace Coordinator.Tests.Orleans;

/// <summary>Tests the overload of <c>UseCoordinator</c> whose calls pass through the application's filters.</summary>
[Trait("Category", "Slow")]
public sealed class CallFilterTests(PostgresServer server) : SiloScenario(server)
{
    [Fact]
    public async Task A_request_that_a_filter_blocks_names_the_filter_and_the_remedy()
    {
        await using CoordinatorClient client = Running[0].Grains.CreateCoordinator(new() { RequestTimeout = TimeSpan.FromSeconds(1) });
        string message = "";

        // On a busy machine, a request can time out before the first rejection.
        await UntilAsync(
            async () => (message = await FailAsync()).Contains("No tenant.", StringComparison.Ordinal),
            "a request reports the rejection");

        Assert.DoesNotContain("7400", message, StringComparison.Ordinal);
        Assert.Contains("UseCoordinator(\"connection name\")", message, StringComparison.Ordinal);

        async Task<string> FailAsync() => (await Assert.ThrowsAsync<CoordinatorTimeoutException>(() => client.Locks.TryAcquireAsync("orders/42"))).Message;
    }

    protected override void Configure(ISiloBuilder silo) => silo.AddIncomingGrainCallFilter(
        call => call.InterfaceName.EndsWith("ConnectionGrain", StringComparison.Ordinal) ? throw new UnauthorizedAccessException("No tenant.") : call.Invoke());
}
