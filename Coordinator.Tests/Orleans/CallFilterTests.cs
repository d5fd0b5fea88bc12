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

        // Small steps let the client reconnect, but do not reach the request timeout.
        await AdvanceUntilAsync(TimeSpan.FromMilliseconds(1), () => log.Lines.Any(line => line.Text.Contains("No tenant.", StringComparison.Ordinal)));
        await AdvanceUntilAsync(TimeSpan.FromMinutes(1), () => read.IsCompleted);

        string message = (await Assert.ThrowsAsync<CoordinatorTimeoutException>(() => read)).Message;
        Assert.Contains("No tenant.", message, StringComparison.Ordinal);
        Assert.DoesNotContain("7400", message, StringComparison.Ordinal);
        Assert.Contains("UseCoordinator(\"connection name\")", message, StringComparison.Ordinal);

        Task AdvanceUntilAsync(TimeSpan step, Func<bool> holds) => TestWaits.UntilAsync(
            () =>
            {
                time.Advance(step);
                return holds();
            },
            () => $"the client reports the rejection: {string.Join('\n', log.Lines)}");
    }

    protected override void Configure(ISiloBuilder silo) => silo.AddIncomingGrainCallFilter(
        call => call.InterfaceName.EndsWith("ConnectionGrain", StringComparison.Ordinal) ? throw new UnauthorizedAccessException("No tenant.") : call.Invoke());
}
