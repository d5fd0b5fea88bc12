using Coordinator.InApplication;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.Hosting;

namespace Coordinator.Tests.Integrations.InApplication;

/// <summary>Runs the test classes of direct connections against <c>ThroughDatabase</c>.</summary>
public static class ThroughDatabaseTests
{
    private static void UseDatabase(IHostApplicationBuilder builder, string folder) => builder.AddCoordinator("shop", options =>
    {
        options.DataFolder = folder;
        options.UseConnections(InstanceConnections.ThroughDatabase);
    });

    [Trait("Category", "Slow")]
    public sealed class Behavior(PostgresServer server) : InApplicationBehaviorTests(server)
    {
        protected override void Register(IHostApplicationBuilder builder, string folder) => UseDatabase(builder, folder);
    }

    [Trait("Category", "Slow")]
    public sealed class Settings(PostgresServer server) : InApplicationSettingsTests(server)
    {
        protected override void Register(IHostApplicationBuilder builder, string folder) => UseDatabase(builder, folder);
    }

    [Trait("Category", "Slow")]
    public sealed class Endpoints(PostgresServer server) : InApplicationConsoleTests(server)
    {
        protected override void Register(IHostApplicationBuilder builder, string folder) => UseDatabase(builder, folder);
    }

    [Trait("Category", "Slow")]
    public sealed class InterfaceOptions(PostgresServer server) : InApplicationInterfaceOptionsTests(server)
    {
        protected override void Register(IHostApplicationBuilder builder, string folder) => UseDatabase(builder, folder);
    }

    [Trait("Category", "Slow")]
    public sealed class Outages(PostgresServer server) : InApplicationOutageTests(server)
    {
        protected override void Register(IHostApplicationBuilder builder, string folder) => UseDatabase(builder, folder);
    }
}
