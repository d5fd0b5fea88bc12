using System.Reflection;
using System.Reflection.Emit;
using Coordinator.Client;
using Coordinator.Client.Settings;
using Coordinator.Configuration;
using Coordinator.Hosting;
using Coordinator.Tests.Client;
using Microsoft.Extensions.Hosting;
using Orleans.Hosting;

namespace Coordinator.Tests.PackageRuns;

/// <summary>Tests an application whose startup code a build tool runs, without any database.</summary>
public sealed class DesignTimeTests
{
    [Theory]
    [InlineData("ef", "migrations add First", true)]
    [InlineData("ef", "database update", false)]
    [InlineData("Shop", "migrations add First", false)]
    public void Only_tools_that_need_no_database_count(string program, string arguments, bool expected) =>
        Assert.Equal(expected, DesignTime.IsBuildTool(program, [program, .. arguments.Split(' ')]));

    [Fact]
    [Trait("Category", "Slow")]
    public async Task The_OpenAPI_generator_starts_the_host_with_settings_and_a_startup_task()
    {
        using UserProcess tool = UserProcess.Start("design-time", $"{FreePort.Find()}");

        Assert.Equal("started", await tool.ReadAsync());
        Assert.Equal("started", await tool.ReadAsync());
    }

    internal static void RunAsTool(int siloPort)
    {
        PersistedAssemblyBuilder generator = new(new AssemblyName("GetDocument.Insider"), typeof(object).Assembly);
        generator.DefineDynamicModule("Tool");
        using MemoryStream image = new();
        generator.Save(image);
        Start(builder => builder.AddCoordinator("shop"));
        Start(builder => builder.UseOrleans(silo => silo.UseLocalhostClustering(siloPort, gatewayPort: 0).UseCoordinator("shop")));

        void Start(Action<HostApplicationBuilder> register)
        {
            Assembly.SetEntryAssembly(Assembly.Load(image.ToArray()));
            HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new());
            register(builder);
            builder.Configuration.AddCoordinator("app/");
            builder.Services.AddStartupTask<Migration>("shop/migrate");
            using IHost host = builder.Build();
            host.Start();
            Console.Out.WriteLine("started");
        }
    }

    private sealed class Migration : StartupTask
    {
        protected override Task RunAsync(HoldingHandle held, CancellationToken stopping) => throw new InvalidOperationException("The task ran.");
    }
}
