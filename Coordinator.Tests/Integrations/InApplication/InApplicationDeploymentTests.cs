using Coordinator.Client;
using Coordinator.InApplication;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Testing;

namespace Coordinator.Tests.Integrations.InApplication;

/// <summary>
/// Tests what an application that hosts Coordinator logs during a rolling deployment of its instances.
/// </summary>
public sealed class InApplicationDeploymentTests(PostgresServer server) : InApplicationTest(server)
{
    private const int Instances = 3;
    private const int Connected = 4000;
    private const int SessionOpened = 4010;

    // The event ids of the warnings that a slow test machine can cause: a late heartbeat, a slow database and a slow
    // start.
    private static readonly int[] SlowMachineEvents = [3012, 3013, 3112, 4501, 4502];

    [Theory]
    [InlineData(InstanceConnections.Direct)]
    [InlineData(InstanceConnections.ThroughDatabase)]
    [Trait("Category", "Slow")]
    public async Task A_rolling_deployment_logs_no_warning_and_ends_no_session(InstanceConnections connections)
    {
        using FakeLoggerProvider log = new();
        List<(IHost Instance, Worker Worker)> running = [];
        for (int i = 0; i < 2 * Instances; i++)
        {
            HostApplicationBuilder builder = Builder();
            builder.Logging.AddProvider(log);
            // In-process connections are logged only at the debug level.
            builder.Logging.AddFilter("Coordinator.Client", LogLevel.Debug);
            builder.Services.Configure<InstanceOptions>(options => options.Connections = connections);
            // With a long TTL, the client reconnects only after a real connection loss, not after a delay on a slow
            // machine.
            builder.Services.Configure<CoordinatorClientOptions>(options => options.SessionTtl = WaitTimeout);
            IHost next = await StartAsync(builder);
            running.Add((next, new Worker(Of(next))));
            if (i < Instances)
                continue;
            await running[0].Worker.DisposeAsync();
            await StopAsync(running[0].Instance);
            running.RemoveAt(0);
        }
        foreach ((IHost instance, Worker worker) in running)
        {
            await worker.DisposeAsync();
            await StopAsync(instance);
        }

        IReadOnlyList<FakeLogRecord> records = log.Collector.GetSnapshot();
        Assert.Equal(2 * Instances, CountClientEvents(records, SessionOpened));
        // With direct connections, the clients reconnect to follow the primary instance.
        if (connections == InstanceConnections.ThroughDatabase)
            Assert.Equal(2 * Instances, CountClientEvents(records, Connected));

        string[] warnings =
        [
            .. from record in records
               where record.Level > LogLevel.Information && !SlowMachineEvents.Contains(record.Id.Id)
               select $"{record.Timestamp:HH:mm:ss.fff} {record.Level} {record.Category}[{record.Id.Id}] {record.Message} {record.Exception?.GetType().Name}",
        ];
        Assert.True(warnings.Length == 0, string.Join('\n', warnings));
    }

    private static int CountClientEvents(IEnumerable<FakeLogRecord> records, int id) =>
        records.Count(record => record.Id == id && record.Category == "Coordinator.Client");

    /// <summary>Simulates application work under a contended lock.</summary>
    private sealed class Worker : IAsyncDisposable
    {
        private readonly CancellationTokenSource _stopping = new();
        private readonly Task _working;

        public Worker(CoordinatorClient client) => _working = Task.Run(() => WorkAsync(client));

        public async ValueTask DisposeAsync()
        {
            await _stopping.CancelAsync();
            await _working;
            _stopping.Dispose();
        }

        private async Task WorkAsync(CoordinatorClient client)
        {
            while (!_stopping.IsCancellationRequested)
            {
                await using LockHandle held = await client.Locks.AcquireAsync("orders", WaitTimeout);
                await client.Configuration.PutAsync("a", $"{held.FencingToken}");
            }
        }
    }
}
