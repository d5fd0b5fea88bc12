using System.Globalization;
using Coordinator.Client;

namespace Coordinator.Benchmarks.Compare;

/// <summary>Runs the benchmarks against three silos through the .NET client.</summary>
internal sealed class CoordinatorBenchmarkTarget(SiloCluster cluster, string host) : IBenchmarkTarget
{
    public const string Silos = "silos";

    public static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(30);

    private static readonly TimeSpan LeaseTtl = TimeSpan.FromHours(1);

    public string Name => host;

    /// <summary>
    /// The long-lived clients that all workloads use, or <see langword="null"/> to connect new clients to the leader
    /// for each workload. A workload that needs more clients also connects its own.
    /// </summary>
    public CoordinatorClient[]? SharedClients { get; init; }

    public IReadOnlyList<MeasuredProcessSet> FindProcesses() =>
    [
        MeasuredProcessSet.Of(Silos, cluster.SiloPids),
        new("PostgreSQL", [.. cluster.Servers.Select(server => ProcessUsageReader.Tree(server.Pid))]),
    ];

    public async Task<Workload> PrepareAsync(BenchmarkCase row, CancellationToken cancellationToken)
    {
        if (row.Name == "keepalive")
            return await RawKeepAliveSender.PrepareAsync((await cluster.AddressesAsync(cancellationToken))[0], row, cancellationToken);
        if (SharedClients?.Length >= row.Connections)
            return await PrepareAsync(row, SharedClients[..row.Connections], owned: [], cancellationToken);
        CoordinatorClientOptions options = await cluster.ClientOptionsAsync("benchmark", cancellationToken);
        options.RequestTimeout = WaitTimeout;
        CoordinatorClient[] clients = [.. Enumerable.Range(0, row.Connections).Select(_ => new CoordinatorClient(options))];
        try
        {
            return await PrepareAsync(row, clients, owned: clients, cancellationToken);
        }
        catch
        {
            await new Workload(_ => Task.CompletedTask, clients).DisposeAsync();
            throw;
        }
    }

    private static async Task<Workload> PrepareAsync(
        BenchmarkCase row, CoordinatorClient[] clients, CoordinatorClient[] owned, CancellationToken cancellationToken)
    {
        CoordinatorClient ClientOf(int loop) => clients[loop % clients.Length];
        string[] keys = [.. Enumerable.Range(0, row.Loops).Select(loop => string.Create(CultureInfo.InvariantCulture, $"bench/{row.Name}/{loop}"))];
        switch (row.Name)
        {
            case "lock":
                return new Workload(loop => LockOnceAsync(ClientOf(loop), keys[loop]), owned);
            case "lock-contended":
                return new Workload(loop => LockOnceAsync(ClientOf(loop), keys[0]), owned);
            case "put-100" or "put-1k" or "put-16k":
                return new Workload(loop => ClientOf(loop).Configuration.PutAsync(keys[loop], row.NewValue()), owned);
            case "get-linearizable" or "get-serializable":
                ReadOptions options = new()
                {
                    Consistency = row.Name == "get-linearizable" ? ReadConsistency.Linearizable : ReadConsistency.Serializable,
                };
                await Task.WhenAll(keys.Select((key, loop) => ClientOf(loop).Configuration.PutAsync(key, row.NewValue(), null, cancellationToken)));
                return new Workload(loop => ClientOf(loop).Configuration.GetAsync(keys[loop], options), owned);
            case "cas":
                CompareAndSetKeyWriter[] versions = [.. keys.Select((key, loop) => new CompareAndSetKeyWriter(
                    async () => (await ClientOf(loop).Configuration.GetAsync(key))?.Version ?? 0,
                    async version => (await ClientOf(loop).Configuration.PutAsync(
                        key, row.NewValue(), new PutOptions { ExpectedVersion = version })).Version))];
                return new Workload(loop => versions[loop].ChangeAsync(), owned);
            case "lease-renew":
                LeaseHandle[] leases = await Task.WhenAll(keys.Select((key, loop) => ClientOf(loop).Leases.AcquireAsync(
                    key, "benchmark", LeaseTtl, renews: false, cancellationToken: cancellationToken)));
                return new Workload(loop => leases[loop].RenewAsync(), [.. owned, new ParallelDisposal(leases)]);
            case "watch-fanout" or "watch-multiplexed":
                return await PrepareWatchesAsync(row, clients, owned, keys[0], cancellationToken);
            default:
                throw new ArgumentException($"The silo contender does not support row {row.Name}.", nameof(row));
        }
    }

    private static async Task LockOnceAsync(CoordinatorClient client, string name)
    {
        await using LockHandle handle = await client.Locks.AcquireAsync(name, WaitTimeout);
    }

    private static async Task<Workload> PrepareWatchesAsync(
        BenchmarkCase row, CoordinatorClient[] clients, CoordinatorClient[] owned, string key, CancellationToken cancellationToken)
    {
        WatchFanOutBenchmark watchers = new(row.Workers);
        for (int i = 0; i < row.Workers; i++)
        {
            CoordinatorClient client = clients[i % clients.Length];
            watchers.Add(async ended =>
            {
                // The first progress report indicates that the watch has started.
                bool hasBegun = false;
                await foreach (ConfigUpdate update in client.Configuration.WatchAsync(key, new WatchOptions { ReportProgress = true }, ended))
                {
                    if (!hasBegun || update.Changes.Count > 0)
                        watchers.Arrive();
                    hasBegun = true;
                }
            });
        }
        await watchers.AllArrivedAsync().WaitAsync(cancellationToken);
        return new Workload(
            _ => watchers.NotifyAllAsync(() => clients[0].Configuration.PutAsync(key, row.NewValue())), [.. owned, watchers]);
    }
}
