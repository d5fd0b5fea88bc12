using Coordinator.Client;
using Coordinator.Grains.Orleans;
using Coordinator.Tests.Guarantees.Deployments;
using Coordinator.Tests.Integrations.InApplication;
using Coordinator.Tests.Upgrade;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Coordinator.Tests.Guarantees;

/// <summary>The programs that the guarantee tests pause and kill.</summary>
internal static class GuaranteesPrograms
{
    public const string Holder = "failing-holder";
    public const string PausedLock = "shop/paused";
    public const string KilledLock = "shop/killed";

    private static readonly TimeSpan Ttl = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromMinutes(2);

    /// <summary>Runs the holder of <see cref="FailedHolderScenario"/> as a client of a server.</summary>
    public static async Task HoldAsync(string url)
    {
        await using CoordinatorClient client = new(new CoordinatorClientOptions { Endpoints = [url], SessionTtl = Ttl, RequestTimeout = WaitTimeout });
        await HoldLocksAsync(client);
    }

    /// <summary>Runs the holder of <see cref="FailedHolderScenario"/> as an application instance.</summary>
    public static async Task HoldAsync(string connectionString, string folder, string host)
    {
        using IHost instance =
            CreateBuilder(connectionString, folder, host, options => (options.SessionTtl, options.RequestTimeout) = (Ttl, WaitTimeout)).Build();
        await instance.StartAsync();
        await HoldLocksAsync(instance.Services.GetRequiredService<CoordinatorClient>());
    }

    public static HostApplicationBuilder CreateBuilder(string connectionString, string folder, string host, Action<CoordinatorClientOptions>? configure = null)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        Register(builder, connectionString, folder, host);
        builder.Services.Configure<CoordinatorClientOptions>(options => configure?.Invoke(options));
        return builder;
    }

    public static void Register(IHostApplicationBuilder builder, string connectionString, string folder, string host)
    {
        if (host != nameof(DeploymentKind.OwnSilos))
        {
            ServingInstanceProgram.AddCoordinator(builder, connectionString, folder, host);
            return;
        }
        builder.Configuration.AddInMemoryCollection([new("ConnectionStrings:shop", connectionString)]);
        InSiloTests.UseSilo(builder, folder);
        builder.UseOrleans(silo => silo.UseCoordinatorMembership());
    }

    private static async Task HoldLocksAsync(CoordinatorClient client)
    {
        await using LockHandle paused = await client.Locks.AcquireAsync(PausedLock, WaitTimeout);
        // Read the property before the pause, because its getter also checks the deadline.
        CancellationToken lost = paused.LostToken;
        await Console.Out.WriteLineAsync($"{paused.FencingToken}");
        await Console.Out.WriteLineAsync($"{paused.ValidUntil.UtcTicks}");
        await Console.In.ReadLineAsync();

        await client.Configuration.GetAsync("shop/key");
        await Console.Out.WriteLineAsync(lost.IsCancellationRequested ? "lost" : "held");

        await using LockHandle killed = await client.Locks.AcquireAsync(KilledLock, WaitTimeout);
        await Console.Out.WriteLineAsync($"{killed.FencingToken}");
        await Console.In.ReadLineAsync();
    }
}
