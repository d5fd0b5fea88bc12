using System.Collections.Concurrent;
using Coordinator.Client;
using Coordinator.InApplication;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Coordinator.Tests.Integrations;

/// <summary>
/// Tests what an application that hosts Coordinator logs during a rolling deployment of its instances.
/// </summary>
public sealed class InApplicationDeploymentTests(PostgresServer server) : InApplicationTest(server)
{
    private const int Instances = 3;

    [Theory]
    [InlineData(InstanceConnections.Direct)]
    [InlineData(InstanceConnections.ThroughDatabase)]
    [Trait("Category", "Slow")]
    public async Task A_rolling_deployment_logs_no_warning_and_ends_no_session(InstanceConnections connections)
    {
        using Warnings warnings = new();
        List<(IHost Instance, Worker Worker)> running = [];
        for (int i = 0; i < 2 * Instances; i++)
        {
            HostApplicationBuilder builder = Builder();
            builder.Logging.AddProvider(warnings);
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
        Assert.Equal(2 * Instances, warnings.Sessions);
        // With direct connections, the clients reconnect to follow the primary instance.
        if (connections == InstanceConnections.ThroughDatabase)
            Assert.Equal(2 * Instances, warnings.Connections);
        Assert.True(warnings.All.IsEmpty, string.Join('\n', warnings.All));
    }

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

    private sealed class Warnings : ILoggerProvider
    {
        private const int Connected = 4000;
        private const int SessionOpened = 4010;

        // The event ids of the warnings that a slow test machine can cause: a late heartbeat, a slow database and a
        // slow start.
        private static readonly int[] OfSlowMachines = [3012, 3013, 3112, 4501, 4502];
        private int _connections;
        private int _sessions;

        public ConcurrentQueue<string> All { get; } = [];

        /// <summary>The number of connections that clients have opened.</summary>
        public int Connections => _connections;

        public int Sessions => _sessions;

        public ILogger CreateLogger(string categoryName) => new Warner(this, categoryName);

        public void Dispose()
        {
        }

        private sealed class Warner(Warnings warnings, string category) : ILogger
        {
            public IDisposable? BeginScope<TState>(TState state) where TState : notnull => null;

            public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Debug;

            public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
            {
                if (eventId.Id == Connected && category == "Coordinator.Client")
                    Interlocked.Increment(ref warnings._connections);
                if (eventId.Id == SessionOpened && category == "Coordinator.Client")
                    Interlocked.Increment(ref warnings._sessions);
                if (logLevel > LogLevel.Information && !OfSlowMachines.Contains(eventId.Id))
                {
                    warnings.All.Enqueue(
                        $"{DateTime.UtcNow:HH:mm:ss.fff} {logLevel} {category}[{eventId.Id}] {formatter(state, exception)} {exception?.GetType().Name}");
                }
            }
        }
    }
}
