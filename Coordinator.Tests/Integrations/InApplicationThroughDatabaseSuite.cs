using Coordinator.InApplication;
using Coordinator.Tests.Postgres;

namespace Coordinator.Tests.Integrations;

// These classes repeat the behavior tests of direct connections with instances that communicate through the database.

[Trait("Category", "Slow")]
public sealed class InApplicationOutageThroughDatabaseTests(PostgresServer server) : InApplicationOutageTests(server)
{
    protected override InstanceConnections? Mode => InstanceConnections.ThroughDatabase;
}

[Trait("Category", "Slow")]
public sealed class InApplicationSettingsThroughDatabaseTests(PostgresServer server) : InApplicationSettingsTests(server)
{
    protected override InstanceConnections? Mode => InstanceConnections.ThroughDatabase;
}

[Trait("Category", "Slow")]
public sealed class InApplicationInterfaceOptionsThroughDatabaseTests(PostgresServer server) : InApplicationInterfaceOptionsTests(server)
{
    protected override InstanceConnections? Mode => InstanceConnections.ThroughDatabase;
}
