using System.Diagnostics;
using Coordinator.Client;
using Coordinator.InApplication;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Coordinator.Tests.PackageRuns;

/// <summary>A program that holds locks until it exits. Its TTL is longer than any test.</summary>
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
        using IHost host = Build(connectionString, folder, Enum.Parse<InstanceConnections>(connections));
        await host.StartAsync();
        await using LockHandle held = await host.Services.GetRequiredService<CoordinatorClient>().Locks.AcquireAsync("orders", WaitTimeout);
        await Console.Out.WriteLineAsync($"{held.FencingToken}");
        await Console.In.ReadLineAsync();
    }

    /// <summary>Acquires "held" and "disposed", and disposes only the second lock. Exit detection is off.</summary>
    public static async Task ReturnFromMainAsync(string connectionString, string folder)
    {
        IHost host = Build(connectionString, folder, InstanceConnections.ThroughDatabase, expiresOnExit: false);
        CoordinatorClient client = host.Services.GetRequiredService<CoordinatorClient>();
        LockHandle held = await client.Locks.AcquireAsync("held", WaitTimeout);
        AppDomain.CurrentDomain.ProcessExit += (_, _) => GC.KeepAlive(held);
        await using LockHandle disposed = await client.Locks.AcquireAsync("disposed", WaitTimeout);
    }

    private static IHost Build(string connectionString, string folder, InstanceConnections connections, bool expiresOnExit = true)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.Configuration.AddInMemoryCollection([new("ConnectionStrings:shop", connectionString)]);
        builder.AddCoordinator("shop", options => (options.DataFolder, options.Connections) = (folder, connections));
        builder.Services.Configure<CoordinatorClientOptions>(
            options => (options.SessionTtl, options.RequestTimeout, options.ExpiresSessionsOnExit) = (Ttl, WaitTimeout, expiresOnExit));
        return builder.Build();
    }
}
