using Coordinator.Configuration;
using Coordinator.Hosting;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Coordinator.Tests.Integrations.InApplication;

/// <summary>Tests an application whose stored settings contain an ambiguous schedule.</summary>
[Trait("Category", "Slow")]
public sealed class StoredScheduleTests(PostgresServer server) : InApplicationTest(server)
{
    private const int ChangeRejected = 4314;
    private const int Suspended = 4291;

    [Fact]
    public async Task An_ambiguous_stored_schedule_suspends_its_job_until_it_is_corrected()
    {
        IHost earlier = await StartAsync();
        await Of(earlier).Configuration.PutAsync("app/Job/Schedule", "02:00");
        await StopAsync(earlier);
        using NotedLogs logs = new();
        TaskCompletionSource ran = new();
        HostApplicationBuilder builder = Builder();
        builder.Logging.AddProvider(logs);
        builder.Services.AddScheduledJob("report", builder.Configuration.GetSection("Job"), () => Task.FromResult(ran.TrySetResult()))
            .AddHealthChecks().AddCoordinatorJobs();
        builder.Configuration.AddCoordinator("app/");

        IHost instance = await StartAsync(builder);

        Assert.Contains("@every 2h", await logs.FirstAsync(Suspended).WaitAsync(WaitTimeout), StringComparison.Ordinal);
        HealthCheckService health = instance.Services.GetRequiredService<HealthCheckService>();
        await UntilAsync(async () => (await health.CheckHealthAsync()).Status == HealthStatus.Degraded);
        Assert.Null(await Of(instance).Jobs.GetAsync("report"));

        await Of(instance).Configuration.PutAsync("app/Job/Schedule", "1s");
        await ran.Task.WaitAsync(WaitTimeout);

        await Of(instance).Configuration.PutAsync("app/Job/Schedule", "03:00");
        Assert.Contains("is ambiguous", await logs.FirstAsync(ChangeRejected).WaitAsync(WaitTimeout), StringComparison.Ordinal);
        Assert.Equal("1s", (await Of(instance).Jobs.GetAsync("report"))?.Schedule);
    }
}
