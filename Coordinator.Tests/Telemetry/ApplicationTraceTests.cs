using System.Collections.Concurrent;
using System.Diagnostics;
using Coordinator.Client;
using Coordinator.Configuration;
using Coordinator.Hosting;
using Coordinator.InApplication;
using Coordinator.Tests.Guarantees;
using Coordinator.Tests.Integrations.InApplication;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;

namespace Coordinator.Tests.Telemetry;

/// <summary>
/// Checks the traces of instances with the activity sources of docs/operations/monitoring.md. The tests run alone,
/// because a root span does not show which test caused it.
/// </summary>
[Collection(MetricsReaderTests.Name)]
[Trait("Category", "Slow")]
public sealed class ApplicationTraceTests(PostgresServer server) : InApplicationTest(server)
{
    [Theory]
    [InlineData(InstanceConnections.Direct)]
    [InlineData(InstanceConnections.ThroughDatabase)]
    public async Task Each_execution_of_application_work_is_one_trace_and_Coordinator_adds_none(InstanceConnections connections)
    {
        ConcurrentQueue<Activity> spans = new();
        using ActivityListener listener = new()
        {
            ShouldListenTo = source => source.Name is "Coordinator" or "Coordinator.Client" or "Coordinator.Hosting",
            Sample = (ref _) => ActivitySamplingResult.AllDataAndRecorded,
            ActivityStarted = spans.Enqueue,
        };
        ActivitySource.AddActivityListener(listener);
        ConcurrentQueue<ActivityTraceId> runs = new();
        IHost[] instances = [await StartInstanceAsync(), await StartInstanceAsync()];

        await UntilAsync(() => runs.Count >= 6 && spans.Any(span => span.OperationName == "partition shop/partitions"));
        await instances[1].Services.GetRequiredService<HealthCheckService>().CheckHealthAsync();
        await StopAsync(instances[1]);
        await StopAsync(instances[0]);

        Assert.Empty(spans.Where(span => span.ParentSpanId == default && span.Source.Name != "Coordinator.Hosting").Select(span => span.OperationName));
        Assert.Distinct(runs);
        Assert.All(runs, run => Assert.Equal(
            ["GetConfig", "job shop/job"],
            spans.Where(span => span.TraceId == run).Select(span => span.OperationName).Distinct().Order(StringComparer.Ordinal)));
        Assert.DoesNotContain(spans, span => span.Status == ActivityStatusCode.Error || span.GetTagItem("error.type") is "KeyNotFound" or "RunAlreadyStarted");

        async Task<IHost> StartInstanceAsync()
        {
            HostApplicationBuilder builder = GuaranteesPrograms.CreateBuilder(ConnectionString, Folder, $"{connections}", client =>
                client.SessionTtl = client.RequestTimeout = WaitTimeout);
            builder.Configuration.AddCoordinator("app/");
            builder.Services.AddHealthChecks().AddCoordinator();
            builder.Services.AddLeaderService<Leader>("shop/leader").AddStartupTask<Startup>("shop/startup");
            builder.Services.AddPartitionedService<Partition>("shop/partitions", service => service.PartitionCount = 2);
            builder.Services.AddScheduledJob("shop/job", "1s", async (CoordinatorClient client) =>
            {
                await client.Configuration.GetAsync("shop/missing");
                runs.Enqueue(Activity.Current!.TraceId);
            });
            return await StartAsync(builder);
        }
    }

    private sealed class Leader : LeaderBackgroundService
    {
        protected override Task ExecuteAsync(HoldingHandle leadership, CancellationToken stoppingToken) => Task.Delay(Timeout.Infinite, stoppingToken);
    }

    private sealed class Partition : PartitionedService
    {
        protected override Task ExecuteAsync(PartitionHandle partition, CancellationToken stoppingToken) => Task.Delay(Timeout.Infinite, stoppingToken);
    }

    private sealed class Startup : StartupTask
    {
        protected override Task RunAsync(HoldingHandle held, CancellationToken stopping) => Task.CompletedTask;
    }
}
