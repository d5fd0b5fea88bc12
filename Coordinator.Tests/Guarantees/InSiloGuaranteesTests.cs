using Coordinator.Client;
using Coordinator.Tests.Integrations;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Coordinator.Tests.Guarantees;

/// <summary>Checks the guarantees in an application's own Orleans silos.</summary>
[Trait("Category", "Slow")]
public sealed class InSiloGuaranteesTests(PostgresServer server) : InApplicationTest(server)
{
    [Fact]
    public async Task The_guarantees_hold_when_the_first_silo_stops()
    {
        IHost first = await StartReadyAsync();
        GuaranteesScenario scenario = new(Of(await StartReadyAsync()), Of(await StartReadyAsync()));

        await scenario.RunAsync(() => StopAsync(first));
    }

    [Fact]
    [Trait("Category", "Long")]
    [Trait("Category", "Extended")]
    public async Task The_guarantees_hold_when_a_database_that_delays_its_flushes_crashes()
    {
        await GuaranteesScenario.DelayFlushesAsync(Server);
        GuaranteesScenario scenario = new(Of(await StartReadyAsync()), Of(await StartReadyAsync()));

        await scenario.RunAsync(() => GuaranteesScenario.CrashAsync(Server));
    }

    protected override void Register(IHostApplicationBuilder builder, string folder) => InSiloTests.UseSilo(builder, folder);

    private async Task<IHost> StartReadyAsync()
    {
        HostApplicationBuilder builder = Builder();
        builder.Services.Configure<CoordinatorClientOptions>(GuaranteesScenario.Configure);
        IHost silo = await StartAsync(builder);
        await PutAsync(silo, "ready");
        return silo;
    }
}
