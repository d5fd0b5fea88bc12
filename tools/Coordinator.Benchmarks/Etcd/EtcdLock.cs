using Google.Protobuf;

namespace Coordinator.Benchmarks.Etcd;

/// <summary>
/// An uncontended lock that follows the recipe of the official etcd client. The session creates a key under the lock's
/// name, and the oldest key holds the lock. Contended locks use <see cref="Lock.LockClient"/> instead.
/// </summary>
internal sealed class EtcdLock
{
    private readonly EtcdClient _client;
    private readonly TxnRequest _acquire;
    private readonly DeleteRangeRequest _release;

    public EtcdLock(EtcdClient client, string name, long lease)
    {
        _client = client;
        ByteString own = ByteString.CopyFromUtf8($"{name}/{lease:x}");
        RequestOp oldest = new()
        {
            Range = new RangeRequest
            {
                Key = ByteString.CopyFromUtf8(name + "/"),
                RangeEnd = ByteString.CopyFromUtf8(name + "0"), // '0' is the character after '/'.
                Limit = 1,
                SortOrder = RangeRequest.Types.SortOrder.Ascend,
                SortTarget = RangeRequest.Types.SortTarget.Create,
            },
        };
        _acquire = new TxnRequest
        {
            Compare = { new Compare { Target = Compare.Types.Target.Create, Key = own, CreateRevision = 0 } },
            Success = { new RequestOp { Put = new PutRequest { Key = own, Lease = lease } }, oldest },
            Failure = { new RequestOp { Range = new RangeRequest { Key = own } }, oldest },
        };
        _release = new DeleteRangeRequest { Key = own };
    }

    public async Task TakeAndReleaseAsync()
    {
        TxnResponse response = await _client.Keys.TxnAsync(_acquire);
        if (response.Responses is not [_, { Range.Kvs: [_] }])
            throw new InvalidOperationException("The lock was not granted.");
        if ((await _client.Keys.DeleteRangeAsync(_release)).Deleted != 1)
            throw new InvalidOperationException("The lock was lost.");
    }
}
