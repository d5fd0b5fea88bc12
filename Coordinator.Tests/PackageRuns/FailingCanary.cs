using System.Diagnostics;
using Coordinator.Client;
using Coordinator.Configuration;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Coordinator.Tests.PackageRuns;

/// <summary>A canary whose process ends as the setting "End" says.</summary>
internal static class FailingCanary
{
    public static void Run(string silo, string prefix) => Run(Builder(new("Coordinator:Endpoints", silo)), prefix);

    public static void RunInApplication(string connectionString, string folder, string prefix)
    {
        HostApplicationBuilder builder = Builder(new("ConnectionStrings:shop", connectionString));
        builder.AddCoordinator("shop", options => options.DataFolder = folder);
        builder.Services.Configure<CoordinatorClientOptions>(options => options.RequestTimeout = TimeSpan.FromMinutes(1));
        Run(builder, prefix);
    }

    private static HostApplicationBuilder Builder(KeyValuePair<string, string?> cluster)
    {
        HostApplicationBuilder builder = Host.CreateApplicationBuilder(new HostApplicationBuilderSettings { DisableDefaults = true });
        builder.Configuration.AddInMemoryCollection([cluster, new("Coordinator:Labels", "canary")]);
        return builder;
    }

    private static void Run(HostApplicationBuilder builder, string prefix)
    {
        builder.Configuration.AddCoordinator(prefix, options => options.StartTimeout = TimeSpan.FromMinutes(1));
        string? end = builder.Configuration["End"];
        if (end == "throw")
            throw new InvalidOperationException("This test program fails on purpose before it builds its host.");
        if (end == "kill")
            builder.Services.AddHostedService<Killer>();
        using (IHost host = builder.Build())
        {
            // Join the cluster first. The host waits only briefly for its silo and for the report of the rollout.
            host.Services.GetService<CoordinatorClient>()?.Configuration.GetAsync("a").GetAwaiter().GetResult();
            host.Start();
            host.StopAsync().Wait();
        }
        Environment.Exit(end == "error" ? 1 : 0);
    }

    private sealed class Killer : IHostedService
    {
        public Task StartAsync(CancellationToken cancellationToken)
        {
            using Process current = Process.GetCurrentProcess();
            current.Kill();
            return Task.CompletedTask;
        }

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
