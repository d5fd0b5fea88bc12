using Google.Protobuf;
using Grpc.Net.Client;

namespace Coordinator.Benchmarks.Etcd;

/// <summary>
/// One connection to an etcd member. It can also grant leases, which are etcd's equivalent of sessions.
/// </summary>
internal sealed class EtcdClient : IAsyncDisposable
{
    private const long TtlSeconds = 3600;

    // Each channel has its own handler and therefore its own connection.
    private readonly GrpcChannel _channel;

    public EtcdClient(string address)
    {
        _channel = GrpcChannel.ForAddress(address, new GrpcChannelOptions
        {
            HttpHandler = new SocketsHttpHandler { UseProxy = false },
            DisposeHttpClient = true,
        });
        Keys = new KV.KVClient(_channel);
        Leases = new Lease.LeaseClient(_channel);
        Locks = new Lock.LockClient(_channel);
        Watches = new Watch.WatchClient(_channel);
    }

    public KV.KVClient Keys { get; }

    public Lease.LeaseClient Leases { get; }

    public Lock.LockClient Locks { get; }

    public Watch.WatchClient Watches { get; }

    public async Task<long> GrantLeaseAsync(CancellationToken cancellationToken) =>
        (await Leases.LeaseGrantAsync(new LeaseGrantRequest { TtlSeconds = TtlSeconds }, cancellationToken: cancellationToken)).Id;

    public async Task<long> VersionAsync(ByteString key) =>
        (await Keys.RangeAsync(new RangeRequest { Key = key })).Kvs is [var found] ? found.Version : 0;

    /// <summary>Writes the value if the key has the given version.</summary>
    /// <returns>The new version.</returns>
    public async Task<long> CompareAndSetAsync(ByteString key, ByteString value, long version)
    {
        TxnResponse response = await Keys.TxnAsync(new TxnRequest
        {
            Compare = { new Compare { Target = Compare.Types.Target.Version, Key = key, Version = version } },
            Success = { new RequestOp { Put = new PutRequest { Key = key, Value = value } } },
        });
        return response.Succeeded ? version + 1 : throw new InvalidOperationException("The key's version does not match the expected version.");
    }

    public ValueTask DisposeAsync()
    {
        _channel.Dispose();
        return ValueTask.CompletedTask;
    }
}
