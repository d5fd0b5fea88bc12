using System.Diagnostics;
using Coordinator.Client;
using Coordinator.InApplication;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Coordinator.Tests.PackageRuns;

/// <summary>A program that holds locks until it is killed. Its TTL is longer than any test.</summary>
internal static class AbandoningHolder
{
    private static readonly TimeSpan Ttl = TimeSpan.FromHours(1);
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromMinutes(2);

    /// <summary>Holds a grant of each sort under a prefix, starts a child process, and prints the child's ID.</summary>
    public static async Task RunAsync(string silo, string prefix)
    {
        await using CoordinatorClient client = new(new CoordinatorClientOptions { Endpoints = [silo], SessionTtl = Ttl, RequestTimeout = WaitTimeout });
        await using CoordinatorClient optedOut = new(
            new CoordinatorClientOptions { Endpoints = [silo], SessionTtl = Ttl, RequestTimeout = WaitTimeout, ExpiresSessionsOnExit = false });
        await using CoordinatorSession session = await client.Sessions.CreateAsync();
        await using LockHandle plain = await client.Locks.AcquireAsync($"{prefix}/plain", WaitTimeout);
        await using LockHandle kept = await optedOut.Locks.AcquireAsync($"{prefix}/opted-out", WaitTimeout);
        await using LockHandle inSession = await session.Locks.AcquireAsync($"{prefix}/explicit", WaitTimeout);
        await using LeaseHandle lease = await client.Leases.AcquireAsync($"{prefix}/lease", "holder", Ttl);
        using Process child = Process.Start("sleep", "600");
        await Console.Out.WriteLineAsync($"{child.Id}");
        await Console.In.ReadLineAsync();
    }

    /// <summary>Hosts Coordinator, holds the lock "orders", and prints the fencing token.</summary>
    public static async Task RunInApplicationAsync(string connectionString, string folder, string connections)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.Configuration.AddInMemoryCollection([new("ConnectionStrings:shop", connectionString)]);
        builder.AddCoordinator("shop", options => (options.DataFolder, options.Connections) = (folder, Enum.Parse<InstanceConnections>(connections)));
        builder.Services.Configure<CoordinatorClientOptions>(options => (options.SessionTtl, options.RequestTimeout) = (Ttl, WaitTimeout));
        using IHost host = builder.Build();
        await host.StartAsync();
        await using LockHandle held = await host.Services.GetRequiredService<CoordinatorClient>().Locks.AcquireAsync("orders", WaitTimeout);
        await Console.Out.WriteLineAsync($"{held.FencingToken}");
        await Console.In.ReadLineAsync();
    }
}
