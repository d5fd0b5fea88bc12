using System.Diagnostics;
using Coordinator.Client;
using Coordinator.GrainApi;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans;
using Orleans.Hosting;

namespace Coordinator.Benchmarks;

/// <summary>Compares the lock grain with the client in an application's own silo, in alternating rounds.</summary>
internal static class GrainApiBenchmark
{
    private static readonly TimeSpan Ttl = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan Round = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan WarmUp = TimeSpan.FromSeconds(6);

    public static async Task<int> RunAsync(string[] args)
    {
        if (NumberOption.Seconds.Parse("grains", args) is not { } seconds)
            return 2;
        // The server is started only to provide a private PostgreSQL.
        await using SiloUnderTest server = await SiloUnderTest.StartAsync();
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.Configuration["ConnectionStrings:shop"] = PostgresServer.FindAll(server.DataFolder)[0].ConnectionString("grains");
        builder.Configuration["Coordinator:DataFolder"] = Path.Combine(server.DataFolder, "grains");
        builder.UseOrleans(silo => silo.UseLocalhostClustering(ServerProcess.FreePort(), gatewayPort: 0).UseCoordinator("shop"));
        using IHost host = builder.Build();
        await host.StartAsync();
        CoordinatorClient client = host.Services.GetRequiredService<CoordinatorClient>();
        IGrainFactory grains = host.Services.GetRequiredService<IGrainFactory>();

        async Task UseClientAsync(string name) => await (await client.Locks.AcquireAsync(name, Ttl)).ReleaseAsync();
        async Task UseGrainAsync(string name)
        {
            ILockGrain grain = grains.GetGrain<ILockGrain>(name);
            LockGrant grant = await grain.TryAcquireAsync(Ttl, wait: Ttl) ?? throw new InvalidOperationException($"The free lock {name} was not acquired.");
            await grain.ReleaseAsync(grant, CancellationToken.None);
        }

        Console.WriteLine($"{"workers",7} {"client locks/s",15} {"grain locks/s",15} {"ratio",7}");
        foreach (int workers in (int[])[100, 1])
        {
            await MeasureAsync(UseClientAsync, workers, WarmUp);
            await MeasureAsync(UseGrainAsync, workers, WarmUp);
            List<(double Client, double Grain)> rounds = [];
            while (rounds.Count * Round.TotalSeconds < seconds)
                rounds.Add((await MeasureAsync(UseClientAsync, workers, Round), await MeasureAsync(UseGrainAsync, workers, Round)));
            (double ofClient, double ofGrain) = (rounds.Average(round => round.Client), rounds.Average(round => round.Grain));
            Console.WriteLine($"{workers,7} {ofClient,15:N0} {ofGrain,15:N0} {ofGrain / ofClient,7:F2}");
        }
        await host.StopAsync();
        return 0;
    }

    private static async Task<double> MeasureAsync(Func<string, Task> acquireAndRelease, int workers, TimeSpan duration)
    {
        long startedAt = Stopwatch.GetTimestamp();
        int[] counts = await Task.WhenAll(Enumerable.Range(0, workers).Select(async worker =>
        {
            int count = 0;
            for (string name = $"bench/{worker}"; Stopwatch.GetElapsedTime(startedAt) < duration; count++)
                await acquireAndRelease(name);
            return count;
        }));
        return counts.Sum() / Stopwatch.GetElapsedTime(startedAt).TotalSeconds;
    }
}
