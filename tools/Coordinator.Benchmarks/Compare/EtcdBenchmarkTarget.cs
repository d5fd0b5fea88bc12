using Coordinator.Benchmarks.Etcd;
using Google.Protobuf;
using Grpc.Core;

namespace Coordinator.Benchmarks.Compare;

/// <summary>Runs the benchmarks against the leader of a three-member etcd cluster, through gRPC.</summary>
internal sealed class EtcdBenchmarkTarget(EtcdCluster cluster) : IBenchmarkTarget
{
    public string Name => "etcd";

    public IReadOnlyList<MeasuredProcessSet> FindProcesses() => [MeasuredProcessSet.Of("etcd", cluster.Pids)];

    public async Task<Workload> PrepareAsync(BenchmarkCase row, CancellationToken cancellationToken)
    {
        string leader = (await cluster.AddressesAsync(cancellationToken)).FirstOrDefault()
            ?? throw new InvalidOperationException("etcd has no leader.");
        EtcdClient[] clients = [.. Enumerable.Range(0, row.Connections).Select(_ => new EtcdClient(leader))];
        try
        {
            return await PrepareAsync(row, clients, cancellationToken);
        }
        catch
        {
            await new ParallelDisposal(clients).DisposeAsync();
            throw;
        }
    }

    private static async Task<Workload> PrepareAsync(BenchmarkCase row, EtcdClient[] clients, CancellationToken cancellationToken)
    {
        EtcdClient ClientOf(int loop) => clients[loop % clients.Length];
        string[] names = [.. Enumerable.Range(0, row.Loops).Select(loop => $"bench/{row.Name}/{loop}")];
        ByteString[] keys = [.. names.Select(ByteString.CopyFromUtf8)];
        ByteString NewValue() => UnsafeByteOperations.UnsafeWrap(row.NewValue());
        PutRequest PutOf(ByteString key) => new() { Key = key, Value = NewValue() };
        switch (row.Name)
        {
            case "lock":
                long[] leases = await Task.WhenAll(clients.Select(client => client.GrantLeaseAsync(cancellationToken)));
                EtcdLock[] locks = [.. names.Select((name, loop) => new EtcdLock(ClientOf(loop), name, leases[loop % clients.Length]))];
                return new Workload(loop => locks[loop].TakeAndReleaseAsync(), clients);
            case "lock-contended":
                LockRequest[] requests = await Task.WhenAll(clients.Select(async client =>
                    new LockRequest { Name = keys[0], Lease = await client.GrantLeaseAsync(cancellationToken) }));
                return new Workload(
                    async loop =>
                    {
                        LockResponse held = await clients[loop].Locks.LockAsync(requests[loop]);
                        await clients[loop].Locks.UnlockAsync(new UnlockRequest { Key = held.Key });
                    },
                    clients);
            case "put-100" or "put-1k" or "put-16k":
                return new Workload(async loop => await ClientOf(loop).Keys.PutAsync(PutOf(keys[loop])), clients);
            case "get-linearizable" or "get-serializable":
                await Task.WhenAll(keys.Select((key, loop) => ClientOf(loop).Keys.PutAsync(PutOf(key), cancellationToken: cancellationToken).ResponseAsync));
                RangeRequest[] gets = [.. keys.Select(key => new RangeRequest { Key = key, Serializable = row.Name == "get-serializable" })];
                return new Workload(async loop => await ClientOf(loop).Keys.RangeAsync(gets[loop]), clients);
            case "cas":
                CompareAndSetKeyWriter[] versions = [.. keys.Select((key, loop) => new CompareAndSetKeyWriter(
                    () => ClientOf(loop).VersionAsync(key), version => ClientOf(loop).CompareAndSetAsync(key, NewValue(), version)))];
                return new Workload(loop => versions[loop].ChangeAsync(), clients);
            case "lease-renew" or "keepalive":
                List<long> renewed = [];
                // Create the leases in batches, because etcd rejects requests while more than 5,000 are waiting to be
                // applied.
                foreach (int[] loops in Enumerable.Range(0, row.Loops).Chunk(1_000))
                    renewed.AddRange(await Task.WhenAll(loops.Select(loop => ClientOf(loop).GrantLeaseAsync(cancellationToken))));
                EtcdLeaseRenewer[] streams = [.. clients.Select(client => new EtcdLeaseRenewer(client))];
                return new Workload(loop => streams[loop % streams.Length].RenewAsync(renewed[loop]), [.. clients, .. streams]);
            case "watch-fanout" or "watch-multiplexed":
                return await PrepareWatchesAsync(row, clients, keys[0], PutOf, cancellationToken);
            default:
                throw new ArgumentException($"The etcd contender does not support row {row.Name}.", nameof(row));
        }
    }

    private static async Task<Workload> PrepareWatchesAsync(
        BenchmarkCase row, EtcdClient[] clients, ByteString key, Func<ByteString, PutRequest> putOf, CancellationToken cancellationToken)
    {
        WatchFanOutBenchmark watchers = new(row.Workers);
        foreach (EtcdClient client in clients)
        {
            watchers.Add(async ended =>
            {
                using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> stream = client.Watches.Watch(cancellationToken: ended);
                for (int i = 0; i < row.Workers / clients.Length; i++)
                    await stream.RequestStream.WriteAsync(new WatchRequest { Create = new WatchRequest.Types.Create { Key = key } }, ended);
                await foreach (WatchResponse response in stream.ResponseStream.ReadAllAsync(ended))
                {
                    if (response.Canceled)
                        throw new InvalidOperationException("etcd canceled a watch.");
                    if (response.Created || response.Events.Count > 0)
                        watchers.Arrive();
                }
            });
        }
        await watchers.AllArrivedAsync().WaitAsync(cancellationToken);
        return new Workload(
            _ => watchers.NotifyAllAsync(async () => await clients[0].Keys.PutAsync(putOf(key))), [.. clients, watchers]);
    }
}
