using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using Coordinator.InApplication;
using Coordinator.Tests.Client;
using Coordinator.Tests.EndToEnd;
using Coordinator.Tests.Postgres;
using Npgsql;
using Xunit.Abstractions;

namespace Coordinator.Tests.PackageRuns;

/// <summary>
/// Runs three application processes behind PgBouncer in transaction mode, and deploys and kills them while they compete
/// for a lock. No two holds may overlap, and each hold must have a higher token than the one before.
/// </summary>
/// <remarks>
/// COORDINATOR_POOLER_RUN sets the number of rolling deployments, each of which is followed by two kills
/// (scripts/stress/pooler-run). Without it, one instance is replaced and one is killed.
/// </remarks>
[Collection(SiloProcesses.Name)]
[Trait("Category", "Long")]
[Trait("Category", "Processes")]
public sealed class PoolerRunTests(PostgresServer server, ITestOutputHelper output) : IClassFixture<PostgresServer>, IDisposable
{
    private const string Variable = "COORDINATOR_POOLER_RUN";
    private const int Instances = 3;
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromMinutes(2);

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("instances-");
    private readonly List<(UserProcess Process, Task Output)> _running = [];
    private readonly ConcurrentQueue<(int Pid, long Token, long At)> _reports = [];
    private readonly ConcurrentDictionary<int, long> _lastReportAt = [];

    public static TheoryData<InstanceConnections> Modes => TestRunSize.Find(Variable) is null
        ? new(InstanceConnections.Direct)
        : new(InstanceConnections.Direct, InstanceConnections.ThroughDatabase);

    public void Dispose()
    {
        _running.ForEach(instance => instance.Process.Dispose());
        _folder.Delete(recursive: true);
    }

    [PgBouncerTheory]
    [MemberData(nameof(Modes))]
    public async Task Deployments_and_kills_cause_no_overlapping_holders_and_no_repeated_token(InstanceConnections connections)
    {
        int? deployments = TestRunSize.Find(Variable);
        string database = await server.CreateDatabaseAsync();
        await using PgBouncer pooler = await PgBouncer.StartAsync(server, settings: $"default_pool_size = 4\n{PgBouncer.Forgetful}");
        await using NpgsqlConnection admin = await server.ConnectAsync(database);
        await using NpgsqlCommand owner = new("SELECT owner FROM coordinator.peer", admin), epoch = new("SELECT epoch FROM coordinator.peer", admin);
        Task StartAsync() => AddAsync(LockingInstance.Start(pooler.ConnectionString(database), _folder.FullName, connections));
        await using DeferredAssert holders = new(AssertOneHolderAtATime);

        for (int i = 0; i < Instances; i++)
            await StartAsync();
        for (int deployment = 0; deployment < (deployments ?? 1); deployment++)
        {
            for (int i = 0; i < (deployments is null ? 1 : Instances); i++)
            {
                await StartAsync();
                await EndAsync(0, UnixSignal.Terminate);
            }

            for (int i = 0; i < (deployments is null ? 1 : 2); i++)
            {
                // Kill the instance that hosts the peer. Only an Orleans silo's name contains the process ID.
                string host = (string)(await owner.ExecuteScalarAsync())!;
                await EndAsync(Math.Max(0, _running.FindIndex(one => host.Contains($":{one.Process.Pid} ", StringComparison.Ordinal))), UnixSignal.Kill);
                if (deployments is not null)
                    await StartAsync();
            }
        }

        output.WriteLine($"pooler: {connections}, {await epoch.ExecuteScalarAsync()} activations of the peer");
        while (_running.Count > 0)
            await EndAsync(0, UnixSignal.Kill, waitsForOthers: false);
    }

    private Task AddAsync(UserProcess process)
    {
        int pid = process.Pid;
        _running.Add((process, process.FollowAsync(line =>
        {
            long[] numbers = Array.ConvertAll(line.Split(' '), word => long.Parse(word, CultureInfo.InvariantCulture));
            _reports.Enqueue((pid, numbers[0], numbers[1]));
            _lastReportAt[pid] = numbers[1];
        })));
        return UntilAllHoldAgainAsync();
    }

    private async Task EndAsync(int index, UnixSignal signal, bool waitsForOthers = true)
    {
        (UserProcess process, Task reading) = _running[index];
        UnixSignals.Send(process.Pid, signal);
        await reading.WaitAsync(WaitTimeout);
        _running.RemoveAt(index);
        process.Dispose();
        if (waitsForOthers)
            await UntilAllHoldAgainAsync();
    }

    private async Task UntilAllHoldAgainAsync()
    {
        long since = Stopwatch.GetTimestamp();
        while (_running.Exists(instance => _lastReportAt.GetValueOrDefault(instance.Process.Pid) <= since))
        {
            Assert.False(_running.Exists(instance => instance.Output.IsCompleted), "An instance exited unexpectedly.");
            TimingAssert.True(Stopwatch.GetElapsedTime(since) < WaitTimeout, $"An instance did not hold the lock within {WaitTimeout}.");
            await Task.Delay(20);
        }
    }

    // In the order of time, overlapping holds would make a token appear after a higher one. A repeated token would also
    // appear after a higher one, or in a second process, or more than twice.
    private void AssertOneHolderAtATime()
    {
        (int Pid, long Token, long At)[] reports = [.. _reports.OrderBy(report => report.At)];
        int outOfOrder = reports.Zip(reports.Skip(1)).Count(pair => pair.Second.Token < pair.First.Token);
        ILookup<long, int> holders = reports.ToLookup(report => report.Token, report => report.Pid);
        int repeated = holders.Count(pids => pids.Count() > 2 || pids.Distinct().Count() > 1);
        TimeSpan longestGap = reports.Zip(reports.Skip(1)).Select(pair => Stopwatch.GetElapsedTime(pair.First.At, pair.Second.At)).DefaultIfEmpty().Max();
        output.WriteLine(
            $"pooler: {holders.Count} holds in {_lastReportAt.Count} processes, {outOfOrder} overlapping, {repeated} repeated tokens, "
            + $"longest pause {longestGap.TotalSeconds:F1} s");
        Assert.Equal((0, 0), (outOfOrder, repeated));
    }
}
