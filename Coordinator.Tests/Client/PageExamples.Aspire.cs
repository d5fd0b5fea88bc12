using Aspire.Hosting;

namespace Coordinator.Tests.Client
{
    /// <summary>
    /// The example on the page of Coordinator.Hosting.Aspire. <see cref="PageExamplesTests"/> compares the two.
    /// </summary>
    internal static class AspirePageExample
    {
        public static void Run(string[] args)
        {
            var builder = DistributedApplication.CreateBuilder(args);

            var coordinator = builder.AddCoordinator("coordinator")
                .WithDataVolume();

            builder.AddProject<Projects.Shop>("shop")
                .WithReference(coordinator)
                .WaitFor(coordinator);

            builder.Build().Run();
        }
    }
}

namespace Projects
{
    /// <summary>Stands in for the metadata class that the Aspire build generates for each referenced project.</summary>
    internal sealed class Shop : IProjectMetadata
    {
        public string ProjectPath => "../Shop/Shop.csproj";
    }
}
