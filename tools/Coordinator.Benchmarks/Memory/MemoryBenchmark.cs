using System.Diagnostics;
using System.Globalization;
using Coordinator.Client;

namespace Coordinator.Benchmarks.Memory;

/// <summary>
/// Fills each resource of a process with a limited heap until the process rejects more. The process must survive, a
/// holder must keep its lock, a release and a delete must work, and a restart and a restore with the same heap must
/// succeed.
/// </summary>
internal static class MemoryBenchmark
{
    private const string Server = "server";
    private const string Application = "application";
    private const int RequiredConnections = 10_000;

    private const int ServerUploads = 300;

    /// <summary>An application's web server buffers 1 MiB of each upload before Coordinator can reject it.</summary>
    private const int ApplicationUploads = 100;

    /// <summary>Only the past grants of several groups can exceed a heap.</summary>
    private const int GroupsForPastGrants = 16;

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(60);
    private static readonly int[] DefaultHeapsMiB = [384, 3072];

    /// <returns>1 if a case fails.</returns>
    public static async Task<int> RunAsync(string[] args, CancellationToken stopping)
    {
        string[] hosts = Selected([Server, Application], args);
        string[] resources = Selected([.. ResourceFiller.Resources], args);
        string[] others = [.. args.Except(hosts).Except(resources)];
        if (!others.All(word => int.TryParse(word, CultureInfo.InvariantCulture, out int heap) && heap >= 128))
        {
            Console.Error.WriteLine($"memory accepts {Server}, {Application}, heaps of at least 128 MiB, and {string.Join(", ", ResourceFiller.Resources)}.");
            return 2;
        }

        // The silo is started only to provide a private PostgreSQL for the applications.
        await using SiloUnderTest? database = hosts.Contains(Application) ? await SiloUnderTest.StartAsync() : null;
        int[] heaps = others.Length == 0 ? DefaultHeapsMiB : [.. others.Select(word => int.Parse(word, CultureInfo.InvariantCulture))];
        bool hasPassed = true;
        foreach (int heapMiB in heaps)
        {
            // Only the processes that start from now on read the variable.
            Environment.SetEnvironmentVariable("DOTNET_GCHeapHardLimit", $"0x{(long)heapMiB << 20:X}");
            foreach (string host in hosts)
            {
                foreach (string resource in resources.Except([host == Server ? ResourceFiller.OwnLocks : ResourceFiller.PastGrants]))
                    hasPassed &= await TryRunCaseAsync(host == Application ? database : null, heapMiB, resource, stopping);
            }
        }

        return hasPassed ? 0 : 1;
    }

    private static string[] Selected(string[] all, string[] args) => all.Intersect(args).Any() ? [.. all.Intersect(args)] : all;

    private static async Task<bool> TryRunCaseAsync(SiloUnderTest? database, int heapMiB, string resource, CancellationToken stopping)
    {
        Console.WriteLine($"{(database is null ? Server : Application)}, {heapMiB} MiB, {resource}");
        int groups = resource == ResourceFiller.PastGrants ? GroupsForPastGrants : 1;
        await using IMemoryBenchmarkHost host = database is null ? new ServerHost(groups) : new ApplicationHost(database);
        try
        {
            await host.StartAsync();
            await FillAsync(host, resource, mustHoldAllConnections: database is null && heapMiB >= 384).WaitAsync(stopping);
            double restart = await TimeStartAsync(host, host.RestartAsync, stopping);
            double restore = await TimeStartAsync(host, host.RestoreAsync, stopping);
            Console.WriteLine($"  Passed. The restart took {restart:F1} s, and the restore {restore:F1} s.");
            return true;
        }
        catch (Exception e)
        {
            Console.WriteLine($"  FAILED: {e.GetType().Name}: {e.Message}\n{host.Output}");
            stopping.ThrowIfCancellationRequested();
            return false;
        }
    }

    /// <summary>Returns the seconds until the process has started again and serves its data.</summary>
    private static async Task<double> TimeStartAsync(IMemoryBenchmarkHost host, Func<Task> start, CancellationToken stopping)
    {
        long startedAt = Stopwatch.GetTimestamp();
        await start();
        stopping.ThrowIfCancellationRequested();

        await using CoordinatorClient client = new(host.Address);
        Require(await client.Configuration.GetAsync("kept", stopping) is not null, "A key was lost.");
        RequireNoExhaustion(host);
        return Stopwatch.GetElapsedTime(startedAt).TotalSeconds;
    }

    private static async Task FillAsync(IMemoryBenchmarkHost host, string resource, bool mustHoldAllConnections)
    {
        await using CoordinatorClient holder = new(host.Address);
        await using LockHandle held = await holder.Locks.AcquireAsync("held", WaitTimeout);
        LockHandle released = await holder.Locks.AcquireAsync("released", WaitTimeout);
        await using LeaseHandle lease = await holder.Leases.AcquireAsync("renewed", "holder", WaitTimeout);
        await holder.Configuration.PutAsync("kept", "yes");
        await holder.Configuration.PutAsync("deleted", "yes");

        long startedAt = Stopwatch.GetTimestamp();
        await using ResourceFiller filler = new(host.Address, host is ApplicationHost ? ApplicationUploads : ServerUploads);
        Task<FillResult[]> filling = filler.FillAsync(resource);
        TimeSpan longest = await RenewalLatencyProbe.MeasureUntilAsync(lease, filling);
        FillResult[] results = await filling;
        Console.WriteLine($"  Filled in {Stopwatch.GetElapsedTime(startedAt).TotalSeconds:F0} s. A renewal took at most {longest.TotalSeconds:F1} s.");

        held.ThrowIfLost();
        await released.ReleaseAsync();
        Require(await holder.Configuration.DeleteAsync("deleted"), "The key was not deleted.");
        held.ThrowIfLost();

        // An application measures its heap with a blocking collection, which must not count against the holder.
        Console.WriteLine($"  {await host.DescribeMemoryAsync()}");
        RequireNoExhaustion(host);

        // The holder and the filler each have one more connection.
        bool holdsAll = results is not [{ Resource: ResourceFiller.Connections, Accepted: < RequiredConnections - 2 }];
        Require(holdsAll || !mustHoldAllConnections, $"The server held fewer than {RequiredConnections} connections.");
    }

    private static void RequireNoExhaustion(IMemoryBenchmarkHost host) =>
        Require(!host.Output.Contains(nameof(OutOfMemoryException), StringComparison.Ordinal), "The process ran out of memory.");

    private static void Require(bool condition, string failure)
    {
        if (!condition)
            throw new InvalidOperationException(failure);
    }
}
