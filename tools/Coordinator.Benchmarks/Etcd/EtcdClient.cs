using Google.Protobuf;
using Grpc.Net.Client;

namespace Coordinator.Benchmarks.Etcd;

/// <summary>One connection to a member and, for what needs one, a lease: what etcd calls a session.</summary>
internal sealed class EtcdClient : IAsyncDisposable
{
    private const long TtlSeconds = 3600;

    // With a handler of its own it has a connection of its own.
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

    /// <summary>Puts if the key is at that version.</summary>
    /// <returns>The new version.</returns>
    public async Task<long> CompareAndSetAsync(ByteString key, ByteString value, long version)
    {
        TxnResponse answer = await Keys.TxnAsync(new TxnRequest
        {
            Compare = { new Compare { Target = Compare.Types.Target.Version, Key = key, Version = version } },
            Success = { new RequestOp { Put = new PutRequest { Key = key, Value = value } } },
        });
        return answer.Succeeded ? version + 1 : throw new InvalidOperationException("The key has another version.");
    }

    public ValueTask DisposeAsync()
    {
        _channel.Dispose();
        return ValueTask.CompletedTask;
    }
}
