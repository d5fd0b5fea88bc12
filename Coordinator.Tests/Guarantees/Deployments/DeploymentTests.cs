using Xunit.Abstractions;

namespace Coordinator.Tests.Guarantees.Deployments;

/// <summary>Runs <see cref="DeploymentContract"/> for each <see cref="DeploymentKind"/>.</summary>
/// <remarks>xUnit ignores the traits of a base class if the derived class has any of its own.</remarks>
public static class DeploymentTests
{
    public sealed class DatabasePerPeer(DeploymentFixture fixture, ITestOutputHelper output) : DeploymentContract(fixture, output);

    public sealed class Direct(DeploymentFixture fixture, ITestOutputHelper output) : DeploymentContract(fixture, output);

    public sealed class ThroughDatabase(DeploymentFixture fixture, ITestOutputHelper output) : DeploymentContract(fixture, output);

    [Trait("Category", "Extended"), Trait("Category", "Availability"), Trait("Category", "Long"), Trait("Category", "Processes")]
    public sealed class SharedDatabase(DeploymentFixture fixture, ITestOutputHelper output) : DeploymentContract(fixture, output);

    [Trait("Category", "Extended"), Trait("Category", "Availability"), Trait("Category", "Long"), Trait("Category", "Processes")]
    public sealed class SingleServer(DeploymentFixture fixture, ITestOutputHelper output) : DeploymentContract(fixture, output);

    [Trait("Category", "Extended"), Trait("Category", "Availability"), Trait("Category", "Long"), Trait("Category", "Processes")]
    public sealed class ClusterHost(DeploymentFixture fixture, ITestOutputHelper output) : DeploymentContract(fixture, output);

    [Trait("Category", "Extended"), Trait("Category", "Availability"), Trait("Category", "Long"), Trait("Category", "Processes")]
    public sealed class EmbeddedHost(DeploymentFixture fixture, ITestOutputHelper output) : DeploymentContract(fixture, output);

    [Trait("Category", "Extended"), Trait("Category", "Availability"), Trait("Category", "Long"), Trait("Category", "Processes")]
    public sealed class OwnSilos(DeploymentFixture fixture, ITestOutputHelper output) : DeploymentContract(fixture, output);

    [Trait("Category", "Extended"), Trait("Category", "Availability"), Trait("Category", "Long"), Trait("Category", "Processes")]
    public sealed class MixedDirect(DeploymentFixture fixture, ITestOutputHelper output) : DeploymentContract(fixture, output);

    [Trait("Category", "Extended"), Trait("Category", "Availability"), Trait("Category", "Long"), Trait("Category", "Processes")]
    public sealed class MixedThroughDatabase(DeploymentFixture fixture, ITestOutputHelper output) : DeploymentContract(fixture, output);
}
