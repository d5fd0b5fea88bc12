using System.Threading.Channels;
using Coordinator.Client;
using Coordinator.Configuration.Provider.Rollouts;
using Coordinator.Contracts;
using Coordinator.Tests.Client;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coordinator.Tests.Integrations.Configuration;

public sealed class SettingsUsageReporterTests
{
    [Fact]
    public async Task An_instance_that_stops_before_the_response_to_its_first_report_still_owes_a_final_report()
    {
        await using FakeSilo silo = await FakeSilo.StartAsync();
        Channel<ReportInstance> received = Channel.CreateUnbounded<ReportInstance>();
        silo.Intercept = (frame, _) => frame.Cluster?.ReportInstance is { } report && received.Writer.TryWrite(report);
        await using CoordinatorClient client = new(new CoordinatorClientOptions { Endpoints = [silo.Address] });
        SettingsUsageReporter idle = ReporterOf(client), reporter = ReporterOf(client);
        using CancellationTokenSource stopping = new(TimeSpan.FromSeconds(60));
        Task running = reporter.RunAsync(stopping.Token);
        await received.Reader.ReadAsync(stopping.Token);

        Assert.True(reporter.EndRegularReports());
        Assert.False(idle.EndRegularReports());

        await stopping.CancelAsync();
        await running;
    }

    private static SettingsUsageReporter ReporterOf(CoordinatorClient client) => new(
        client.Configuration, () => new ReportInstance { Prefix = "app/", Instance = "one", Name = "one" },
        new ReportFailureLog(NullLogger.Instance, "app/", () => []));
}
