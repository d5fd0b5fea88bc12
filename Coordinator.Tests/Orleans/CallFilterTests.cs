using Coordinator.Client;
using Coordinator.Client.Orleans;
using Coordinator.Tests.Client;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.Time.Testing;
using Orleans.Hosting;

namespace Coordinator.Tests.Orleans;

/// <summary>Tests the overload of <c>UseCoordinator</c> whose calls pass through the application's filters.</summary>
[Trait("Category", "Slow")]
public sealed class CallFilterTests(PostgresServer server) : SiloScenario(server)
{
    [Fact]
    public async Task A_request_that_a_filter_blocks_names_the_filter_and_the_remedy()
    {
        FakeTimeProvider time = new();
        using RecordedLog log = new();
        await using CoordinatorClient client = Running[0].Grains.CreateCoordinator(new() { TimeProvider = time, LoggerFactory = log });
        Task read = client.Configuration.GetAsync("a");

        // The client reconnects once without a delay, and then waits for the clock.
        await TestWaits.UntilAsync(
            () => log.Lines.Count(line => line.Text.Contains("No tenant.", StringComparison.Ordinal)) == 2,
            () => $"the client reports two rejections: {string.Join('\n', log.Lines)}");
        await TestWaits.UntilAsync(
            () =>
            {
                time.Advance(TimeSpan.FromMinutes(1));
                return read.IsCompleted;
            },
            () => "the request times out");

        string message = (await Assert.ThrowsAsync<CoordinatorTimeoutException>(() => read)).Message;
        Assert.Contains("No tenant.", message, StringComparison.Ordinal);
        Assert.DoesNotContain("7400", message, StringComparison.Ordinal);
        Assert.Contains("UseCoordinator(\"connection name\")", message, StringComparison.Ordinal);
    }

    protected override void Configure(ISiloBuilder silo) => silo.AddIncomingGrainCallFilter(
        call => call.InterfaceName.EndsWith("ConnectionGrain", StringComparison.Ordinal) ? throw new UnauthorizedAccessException("No tenant.") : call.Invoke());
}
