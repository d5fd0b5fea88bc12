using Coordinator.Contracts;
using Coordinator.Replica.State;
using Google.Protobuf;

namespace Coordinator.Tests.State;

/// <summary>
/// A group in which every caller has all permissions and is limited only by the quotas that a test sets.
/// </summary>
internal sealed class QuotaGroup
{
    public static readonly Identity Operator = new() { Name = "operator", Operator = true };

    private static readonly Permission[] All = [.. Enum.GetValues<Permission>().Where(one => one is not (Permission.None or Permission.Report))];

    public StateGroup Log { get; private set; } = new();

    public CoordinationState State => Log.State;

    /// <summary>Replaces the state with a copy that is restored from its snapshot.</summary>
    public void Reload() => Log = Log.Copy();

    public void Set(params AccessQuota[] quotas) => Set(enabled: true, quotas);

    public void Set(bool enabled, params AccessQuota[] quotas) => Assert.Equal(ErrorCode.Ok, Apply(Operator, new Command
    {
        PutAccessPolicy = new PutAccessPolicy
        {
            Policy = new AccessPolicy
            {
                Enabled = enabled,
                Roles = { new AccessRole { Name = "all", Grants = { new AccessGrant { Permissions = { All } } } } },
                Bindings = { new AccessBinding { Role = "all", Everybody = true } },
                Quotas = { quotas },
            },
        },
    }).Result.Error);

    public static AccessQuota Everybody(QuotaKind kind, long limit) => new() { Everybody = true, Limits = { Limit(kind, limit) } };

    public static AccessQuota Of(string identity, QuotaKind kind, long limit) => new() { Identities = { identity }, Limits = { Limit(kind, limit) } };

    public static AccessQuota Prefix(string prefix, QuotaKind kind, long limit) => new() { Prefix = prefix, Limits = { Limit(kind, limit) } };

    public static QuotaLimit Limit(QuotaKind kind, long limit) => new() { Kind = kind, Limit = limit };

    public ApplyResult Apply(Identity who, Command command)
    {
        (command.Identity, command.Caller) = (who, who.Name);
        return Log.Apply(command);
    }

    public long Session(Identity who) => Apply(who, NewSession()).Result.SessionId;

    public static Command NewSession(byte nonce = 0) => new()
    {
        CreateSession = new CreateSession
        {
            TtlUs = 60 * StateGroup.Second,
            Nonce = nonce == 0 ? ByteString.Empty : ByteString.CopyFrom([.. Enumerable.Repeat(nonce, 16)]),
        },
    };

    public ErrorCode Acquire(Identity who, long session, string name, long waitUs = 0, bool shared = false, bool upgrade = false, long request = 0) =>
        Apply(who, new Command
        {
            SessionId = session,
            RequestId = request,
            AcquireLock = new AcquireLock { Name = name, WaitUs = waitUs, Shared = shared, Upgrade = upgrade, Concurrent = true },
        }).Result.Error;

    public ErrorCode Put(Identity who, string key, string value = "") =>
        Apply(who, new Command { PutConfig = new PutConfig { Key = key, Value = ByteString.CopyFromUtf8(value) } }).Result.Error;

    public ErrorCode Delete(Identity who, string key) => Apply(who, new Command { DeleteConfig = new DeleteConfig { Key = key } }).Result.Error;
}
