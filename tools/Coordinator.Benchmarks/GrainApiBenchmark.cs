using System.Diagnostics;
using Coordinator.Benchmarks.Compare;
using Coordinator.Benchmarks.Locks;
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
    // JIT recompilation takes about a minute of load, and slows the grain's longer code path more than the client's.
    private const int WarmUpSteps = 3;
    private const int WarmUpStepSeconds = 10;

    private static readonly TimeSpan Ttl = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan Round = TimeSpan.FromMilliseconds(500);

    public static async Task<int> RunAsync(string[] args)
    {
        bool measuresNames = args is ["names", ..];
        if (NumberOption.Seconds.Parse("grains", measuresNames ? args[1..] : args) is not { } seconds)
            return 2;
        return await StopSignals.RunAsync(stopped => RunAsync(seconds, measuresNames, stopped));
    }

    private static async Task RunAsync(int seconds, bool measuresNames, CancellationToken stopped)
    {
        Console.WriteLine(MachineDescription.Description);
        await using PostgresPrimaryStandbyPair database = await PostgresPrimaryStandbyPair.StartAsync(stopped);
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.Configuration["ConnectionStrings:shop"] = database.ConnectionString;
        builder.Configuration["Coordinator:DataFolder"] = Path.Combine(database.Folder, "grains");
        builder.UseOrleans(silo => silo.UseLocalhostClustering(ServerProcess.FreePort(), gatewayPort: 0).UseCoordinator("shop"));
        using IHost host = builder.Build();
        await host.StartAsync(stopped);
        CoordinatorClient client = host.Services.GetRequiredService<CoordinatorClient>();
        IGrainFactory grains = host.Services.GetRequiredService<IGrainFactory>();

        async Task UseClientAsync(string name) => await (await client.Locks.AcquireAsync(name, Ttl, stopped)).ReleaseAsync(stopped);
        async Task UseGrainAsync(string name)
        {
            ILockGrain grain = grains.GetGrain<ILockGrain>(name);
            LockGrant grant = await grain.TryAcquireAsync(Ttl, wait: Ttl, stopped)
                ?? throw new InvalidOperationException($"The free lock {name} was not acquired.");
            await grain.ReleaseAsync(grant, stopped);
        }

        async Task CompareAsync(string phase, int workers, int secondsEach)
        {
            List<(double Client, double Grain)> rounds = [];
            while (rounds.Count * Round.TotalSeconds < secondsEach)
                rounds.Add((await MeasureAsync(UseClientAsync, workers, Round), await MeasureAsync(UseGrainAsync, workers, Round)));
            (double ofClient, double ofGrain) = (rounds.Average(round => round.Client), rounds.Average(round => round.Grain));
            Console.WriteLine($"{phase,-8} {workers,7} {ofClient,15:N0} {ofGrain,15:N0} {ofGrain / ofClient,7:F2}");
        }

        if (measuresNames)
        {
            await MeasureNamesAsync(UseGrainAsync, seconds, stopped);
        }
        else
        {
            Console.WriteLine($"{"phase",-8} {"workers",7} {"client locks/s",15} {"grain locks/s",15} {"ratio",7}");
            for (int step = 0; step < WarmUpSteps; step++)
                await CompareAsync(step == 0 ? "cold" : "warm-up", workers: 100, WarmUpStepSeconds);
            await CompareAsync("warm", workers: 100, seconds);
            await CompareAsync("warm", workers: 1, seconds);
        }
        await host.StopAsync(CancellationToken.None);
    }

    /// <summary>Compares locks on 100 names with locks that each have a new name.</summary>
    /// <param name="seconds">The pause before the memory is measured.</param>
    private static async Task MeasureNamesAsync(Func<string, Task> acquireAndRelease, int seconds, CancellationToken stopped)
    {
        const int Workers = 100, Locks = 30_000;
        Console.WriteLine($"{"names",-8} {"locks/s",10} {"CPU us/lock",12} {"retained bytes/lock",20} {"timers",8}");
        foreach (string phase in (string[])["warm-up", "warm-up", "repeated", "new", "new"])
        {
            string prefix = phase == "new" ? $"bench/{Guid.NewGuid():N}" : "bench";
            long bytes = GC.GetTotalMemory(forceFullCollection: true), startedAt = Stopwatch.GetTimestamp();
            TimeSpan cpu = Environment.CpuUsage.TotalTime;
            await Task.WhenAll(Enumerable.Range(0, Workers).Select(async worker =>
            {
                for (int number = worker; number < Locks; number += Workers)
                    await acquireAndRelease($"{prefix}/{(phase == "new" ? number : worker)}");
            }));
            double rate = Locks / Stopwatch.GetElapsedTime(startedAt).TotalSeconds;
            await Task.Delay(TimeSpan.FromSeconds(seconds), stopped);
            cpu = Environment.CpuUsage.TotalTime - cpu;
            bytes = GC.GetTotalMemory(forceFullCollection: true) - bytes;
            Console.WriteLine($"{phase,-8} {rate,10:N0} {cpu.TotalMicroseconds / Locks,12:N0} {bytes / Locks,20:N0} {Timer.ActiveCount,8:N0}");
        }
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
