using System.Net;
using Coordinator.Grains.Orleans;
using Coordinator.Tests.Orleans;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Hosting;
using Orleans.Hosting;

namespace Coordinator.Tests.Integrations.InApplication;

/// <summary>Runs the test classes of <c>builder.AddCoordinator</c> against <c>silo.UseCoordinator</c>.</summary>
public static class InSiloTests
{
    internal static void UseSilo(IHostApplicationBuilder builder, string folder)
    {
        string tables = OrleansTables.ConnectionString(builder.Configuration.GetConnectionString("shop")!);
        builder.Configuration["Coordinator:DataFolder"] = folder;
        builder.UseOrleans(silo => silo
            .UseSmallCaches()
            .ConfigureEndpoints(IPAddress.Loopback, FreePort.Find(), gatewayPort: 0)
            .UseAdoNetClustering(options => (options.Invariant, options.ConnectionString) = (OrleansTables.Invariant, tables))
            .UseCoordinator("shop"));
    }

    [Trait("Category", "Slow")]
    public sealed class Behavior(PostgresServer server) : InApplicationBehaviorTests(server)
    {
        protected override void Register(IHostApplicationBuilder builder, string folder) => UseSilo(builder, folder);
    }

    [Trait("Category", "Slow")]
    public sealed class Settings(PostgresServer server) : InApplicationSettingsTests(server)
    {
        protected override void Register(IHostApplicationBuilder builder, string folder) => UseSilo(builder, folder);
    }

    [Trait("Category", "Slow")]
    public sealed class Endpoints(PostgresServer server) : InApplicationConsoleTests(server)
    {
        protected override void Register(IHostApplicationBuilder builder, string folder) => UseSilo(builder, folder);
    }

    [Trait("Category", "Slow")]
    public sealed class InterfaceOptions(PostgresServer server) : InApplicationInterfaceOptionsTests(server)
    {
        protected override void Register(IHostApplicationBuilder builder, string folder) => UseSilo(builder, folder);
    }
}
