using Coordinator.Contracts;
using Coordinator.Replica.State;
using Google.Protobuf;

namespace Coordinator.Tests.State;

/// <summary>
/// A test fixture that consists of a Raft group with an access policy. The fixture has two variants. In the first
/// variant, the operator has created a resource of every kind under every test name. In the second variant, no
/// resources exist. Both variants have the same log length and assign the same session ID to each user that is allowed
/// to open a session.
/// </summary>
internal sealed class AccessFixture
{
    public const int Limit = 4;
    public const long WaitingRequest = 1;
    public const string GroupName = "group";

    public static readonly string[] Names = ["a", "ab", "a/b", "a/bc", "b/c"];
    public static readonly ByteString TokenHash = ByteString.CopyFrom(new byte[32]);
    public static readonly Identity Operator = new() { Name = "operator", Operator = true };

    /// <summary>The test callers. The last is anonymous.</summary>
    public static readonly Identity[] Users =
        [new() { Name = "user-0", Groups = { GroupName, "others" } }, new() { Name = "user-1" }, new() { Name = "operator" }, new()];

    private readonly Dictionary<string, long> _sessions = [];
    private readonly Dictionary<string, long> _leases = [];
    private readonly bool _areThere;

    public AccessFixture(AccessPolicy policy, bool areThere)
    {
        _areThere = areThere;
        Apply(new Command { PutAccessPolicy = new PutAccessPolicy { Policy = policy } }, Operator);
        foreach (Identity user in Users)
            _sessions[user.Name] = Apply(NewSession(), user).Result.SessionId;
        long holder = Create(NewSession());
        OthersSession = Create(NewSession());
        foreach (string name in Names)
        {
            Create(new Command { PutConfig = new PutConfig { Key = name } });
            Create(InSession(holder, new AcquireLock { Name = name }));
            Create(InSession(holder, new AcquireLock { Kind = HoldingKind.Semaphore, Name = name, Permits = 1, Limit = Limit }));
            Create(InSession(holder, new AcquireLock { Kind = HoldingKind.Election, Name = name }));
            _leases[name] = Create(new Command { AcquireLease = new AcquireLease { Name = name, TtlUs = StateGroup.Second } });
        }
        Create(InSession(OthersSession, new AcquireLock { Name = Names[0], WaitUs = StateGroup.Unbounded }, WaitingRequest));
        Create(new Command { CreateAccessToken = new CreateAccessToken { Hash = TokenHash, Identity = "x" } });
    }

    public StateGroup Group { get; } = new();

    /// <summary>The ID of a session that belongs to the operator and has a waiting acquire request.</summary>
    public long OthersSession { get; }

    /// <summary>Returns the caller's session, or 0 if it is not allowed to have one.</summary>
    public long SessionOf(Identity who) => who.Operator ? 0 : _sessions[who.Name];

    /// <summary>Returns the ID of the operator's lease with the specified name.</summary>
    public long LeaseOf(string name) => _leases[name];

    public Identity OwnerOf(long session) => Array.Find(Users, user => _sessions[user.Name] == session) ?? Operator;

    public ApplyResult Apply(Command command, Identity who)
    {
        command.Identity = who;
        command.Caller = who.Name;
        return Group.Apply(command);
    }

    private long Create(Command command)
    {
        ApplyResult made = Apply(_areThere ? command : new Command { AdvanceTime = new AdvanceTime() }, Operator);
        Assert.Equal(ErrorCode.Ok, made.Result.Error);
        return Group.LastIndex;
    }

    private static Command NewSession() => new() { CreateSession = new CreateSession { TtlUs = 60 * StateGroup.Second } };

    private static Command InSession(long session, AcquireLock acquire, long request = 0) =>
        new() { SessionId = session, RequestId = request, AcquireLock = acquire };
}
