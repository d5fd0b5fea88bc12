using System.Diagnostics;
using Coordinator.Installation.Postgres;
using Coordinator.Peers.Startup;
using Xunit.Abstractions;

namespace Coordinator.Tests.EndToEnd.Chaos;

/// <summary>
/// Kills, partitions and pauses three servers and their databases (one PostgreSQL per peer) under a mixed load. No
/// acknowledged write or fenced update may be lost, and client histories must be linearizable.
/// </summary>
/// <remarks>
/// Environment variables configure the run. COORDINATOR_CHAOS is the number of faults and is set by scripts/chaos.
/// COORDINATOR_CHAOS_SEED is the random seed. COORDINATOR_CHAOS_HOST limits the run to the <c>orleans</c> or
/// <c>cluster</c> host.
/// </remarks>
[Collection(SiloProcesses.Name)]
[Trait("Category", "Long")]
[Trait("Category", "Processes")]
public sealed class ChaosRunTests(ITestOutputHelper output)
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(120);

    private readonly Dictionary<ChaosFault, int> _done = [];
    private int _declaredDead;
    private readonly Dictionary<string, List<double>> _gapsMs = [];

    [Theory]
    [InlineData("orleans")]
    [InlineData("cluster")]
    public async Task A_cluster_that_is_killed_partitioned_and_paused_loses_no_data(string host)
    {
        if (Environment.GetEnvironmentVariable("COORDINATOR_CHAOS_HOST") is { Length: > 0 } only && only != host)
            return;
        bool isOrleans = host == "orleans";
        int seed = RunSize.Of("COORDINATOR_CHAOS_SEED", Random.Shared.Next(1_000_000));
        Random random = new(seed);
        ChaosFault[] faults = RunSize.Find("COORDINATOR_CHAOS") is { } count
            ? ChaosFaults.Draw(count, hasLinks: !isOrleans, random)
            : ChaosFaults.Everyday(hasLinks: !isOrleans, random);
        await using ChaosNetwork network = new();
        RunningCluster cluster = new() { IsOrleans = isOrleans, LinkOf = isOrleans ? null : network.LinkOf };
        if (!isOrleans)
            network.Connect(cluster);
        try
        {
            await cluster.InitializeAsync();
            await using ChaosLoad load = new(() => cluster.Client(), seed);
            await load.StartAsync();
            long startedAt = Stopwatch.GetTimestamp();
            for (int number = 0; number < faults.Length; number++)
            {
                await load.ProgressAsync();
                await InjectFailureAsync(cluster, network, load, faults[number], random);
                if (number % 20 == 19)
                    load.NextRound();
                if (number % 50 == 49)
                    Report(host, number + 1, startedAt, seed);
            }
            await AwaitAllAsync(cluster);
            Report(host, faults.Length, startedAt, seed);
            Say($"chaos, {host}: {await load.EndAsync()}");
        }
        finally
        {
            network.Heal();
            await cluster.DisposeAsync();
        }
    }

    private async Task InjectFailureAsync(
        RunningCluster cluster, ChaosNetwork network, ChaosLoad load, ChaosFault fault, Random random)
    {
        bool isDatabase = fault is ChaosFault.DatabaseKilled or ChaosFault.DatabasePaused;
        int silo = random.Next(isDatabase ? cluster.Databases : 3);
        string hurt = fault is ChaosFault.EverythingKilled or ChaosFault.AllRestarted ? $"{fault}"
            : await LeaderAsync(cluster) == silo ? "the leader" : "another";
        load.Gaps.Begin();
        if (fault == ChaosFault.AllRestarted)
            await RestartAllAsync(cluster, load);
        else
            await InflictAsync(cluster, network, silo, fault, TimeSpan.FromMilliseconds(random.Next(100, 3_000)));
        await load.ProgressAsync();
        if (!_gapsMs.TryGetValue(hurt, out List<double>? gaps))
            _gapsMs[hurt] = gaps = [];
        gaps.Add(load.Gaps.Longest.TotalMilliseconds);
        _done[fault] = _done.GetValueOrDefault(fault) + 1;
        // Occasionally, inject the next fault before the cluster has recovered from this one.
        if (random.Next(4) != 0)
            await AwaitAllAsync(cluster);
        foreach (int other in RunningCluster.All)
            await RestartIfOutAsync(cluster, other);
    }

    /// <summary>
    /// Waits until all servers are ready. A server that Orleans has declared dead keeps responding briefly and then
    /// exits, so this method restarts such servers.
    /// </summary>
    private async Task AwaitAllAsync(RunningCluster cluster)
    {
        while (true)
        {
            try
            {
                await cluster.AwaitAllAsync();
                return;
            }
            catch (Exception e) when (cluster.IsOrleans && e is HttpRequestException or InvalidOperationException)
            {
                await RunningCluster.UntilAsync(
                    () => Task.FromResult(RunningCluster.All.Any(silo => cluster.Silo(silo).HasExited)),
                    $"the unresponsive server has exited ({e.Message})");
                foreach (int silo in RunningCluster.All)
                    await RestartIfOutAsync(cluster, silo);
            }
        }
    }

    /// <summary>
    /// Restarts a server that has exited, as a supervisor would. The only valid reason for an exit is that an Orleans
    /// silo was paused long enough to be declared dead.
    /// </summary>
    private async Task RestartIfOutAsync(RunningCluster cluster, int silo)
    {
        if (!cluster.Silo(silo).HasExited)
            return;
        string output = cluster.Silo(silo).Output;
        Assert.True(
            cluster.IsOrleans && cluster.Silo(silo).ExitCode == (int)ExitCode.DeclaredDead, $"Server {silo} exited unexpectedly:\n{output}");
        _declaredDead++;
        await cluster.Silo(silo).DisposeAsync();
        cluster.Start(silo);
    }

    /// <summary>
    /// Returns the index of the server that hosts the leader, or -1 if no server knows a leader because the cluster is
    /// still recovering.
    /// </summary>
    private static async Task<int> LeaderAsync(RunningCluster cluster)
    {
        foreach (int asked in RunningCluster.All)
        {
            try
            {
                if (await cluster.TryLeaderAsync(asked) is >= 0 and int leader)
                    return leader;
            }
            catch (HttpRequestException)
            {
                // The server is still starting.
            }
        }
        return -1;
    }

    private async Task InflictAsync(
        RunningCluster cluster, ChaosNetwork network, int silo, ChaosFault fault, TimeSpan length)
    {
        switch (fault)
        {
            case ChaosFault.SiloKilled:
                await cluster.KillAsync(silo);
                await Task.Delay(length);
                await cluster.Silo(silo).DisposeAsync();
                cluster.Start(silo);
                break;
            case ChaosFault.DatabaseKilled:
                using (Postmaster postmaster = await PostmasterAsync(cluster, silo))
                    postmaster.Kill();
                await Task.Delay(length);
                break;
            case ChaosFault.CutOff or ChaosFault.SendsNothing or ChaosFault.IsUnreachable:
                network.CutOff(silo, outbound: fault != ChaosFault.IsUnreachable, inbound: fault != ChaosFault.SendsNothing);
                await Task.Delay(length);
                network.Heal();
                break;
            case ChaosFault.SiloPaused:
                try
                {
                    cluster.Silo(silo).Signal(UnixSignal.Stop);
                    await Task.Delay(length);
                    cluster.Silo(silo).Signal(UnixSignal.Continue);
                }
                catch (InvalidOperationException) when (cluster.Silo(silo).HasExited)
                {
                    // The server was declared dead after the previous fault and has just exited.
                    await RestartIfOutAsync(cluster, silo);
                }
                break;
            case ChaosFault.DatabasePaused:
                using (Postmaster postmaster = await PostmasterAsync(cluster, silo))
                {
                    int[] stopped = ProcessTree.Stop(postmaster.Pid);
                    await Task.Delay(length);
                    ProcessTree.Continue(stopped);
                }
                break;
            case ChaosFault.EverythingKilled:
                await KillEverythingAsync(cluster);
                break;
            default:
                throw new InvalidOperationException($"Unknown fault {fault}.");
        }
    }

    private async Task KillEverythingAsync(RunningCluster cluster)
    {
        Postmaster[] postmasters =
            await Task.WhenAll(Enumerable.Range(0, cluster.Databases).Select(database => PostmasterAsync(cluster, database)));
        foreach (Postmaster postmaster in postmasters)
            postmaster.Kill();
        await Task.WhenAll(RunningCluster.All.Select(cluster.KillAsync));
        foreach (Postmaster postmaster in postmasters)
            postmaster.Dispose();
        foreach (int silo in RunningCluster.All)
        {
            await cluster.Silo(silo).DisposeAsync();
            cluster.Start(silo);
        }
        await AwaitAllAsync(cluster);
    }

    /// <summary>
    /// Performs a rolling restart of a healthy cluster. Clients must notice nothing but a short delay.
    /// </summary>
    private async Task RestartAllAsync(RunningCluster cluster, ChaosLoad load)
    {
        await AwaitAllAsync(cluster);
        IReadOnlyList<string> before = load.Ledger.UncertainWrites;
        foreach (int silo in RunningCluster.All)
        {
            await cluster.Silo(silo).StopAsync();
            cluster.Start(silo);
            await AwaitAllAsync(cluster);
        }
        Assert.Equal(before, load.Ledger.UncertainWrites);
    }

    /// <summary>
    /// Waits until the PostgreSQL postmaster of a database is running. It may still be restarting after the previous
    /// fault.
    /// </summary>
    private static async Task<Postmaster> PostmasterAsync(RunningCluster cluster, int database)
    {
        for (long startedAt = Stopwatch.GetTimestamp(); ; await Task.Delay(20))
        {
            if (cluster.FindPostmaster(database) is { } found)
                return found;
            Assert.True(Stopwatch.GetElapsedTime(startedAt) < WaitTimeout, $"The PostgreSQL server of database {database} did not restart.");
        }
    }

    private void Report(string host, int faults, long startedAt, int seed)
    {
        string kinds = string.Join(", ", _done.OrderBy(kind => kind.Key).Select(kind => $"{kind.Value} {kind.Key}"));
        string gaps = string.Join("; ", _gapsMs.OrderBy(hurt => hurt.Key).Select(hurt => $"{hurt.Key}: {Spread(hurt.Value)}"));
        Say(
            $"chaos, {host}: {faults} faults in {Stopwatch.GetElapsedTime(startedAt).TotalSeconds:F0} s (seed {seed}): {kinds}. "
            + (_declaredDead > 0 ? $"{_declaredDead} servers were declared dead and restarted. " : "")
            + $"Longest time without an acknowledged write, by affected server: {gaps}");
    }

    /// <summary>
    /// Writes a line to the test output, and to the file that COORDINATOR_CHAOS_LOG names, so that the progress of a
    /// long run is visible.
    /// </summary>
    private void Say(string line)
    {
        output.WriteLine(line);
        if (Environment.GetEnvironmentVariable("COORDINATOR_CHAOS_LOG") is { Length: > 0 } log)
            File.AppendAllText(log, line + Environment.NewLine);
    }

    private static string Spread(List<double> gapsMs)
    {
        double[] sorted = [.. gapsMs.Order()];
        return $"p50 {sorted[sorted.Length / 2]:F0} ms, max {sorted[^1]:F0} ms of {sorted.Length}";
    }
}
