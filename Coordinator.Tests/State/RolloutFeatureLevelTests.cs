using Coordinator.Contracts;
using Coordinator.Replica.State;

namespace Coordinator.Tests.State;

/// <summary>Tests the rules for rollouts that take effect when the group reaches feature level 11.</summary>
public sealed class RolloutFeatureLevelTests
{
    private readonly StateGroup _group =
        new(CoordinationState.Create(StateSettings.Default, StateGroup.Membership(), 1, new Coordinator.Raft.Term(1), featureLevel: 10));

    [Theory]
    [InlineData(QuotaKind.Keys, 2)]
    [InlineData(QuotaKind.Bytes, 40)]
    internal void The_keys_of_rollouts_count_toward_the_quotas_of_their_settings(QuotaKind kind, long limit)
    {
        AccessPolicy policy = PolicyOf(Permission.Write);
        policy.Quotas.Add([QuotaGroup.Prefix("app/", kind, limit), QuotaGroup.Prefix("", QuotaKind.Keys, 4)]);
        Assert.Equal(ErrorCode.Ok, Apply(policy));
        Assert.All((string[])["a", "b", "c"], name => Assert.Equal(ErrorCode.Ok, Put(_group, $"~releases/app/{name}")));

        Raise();

        foreach (StateGroup group in (StateGroup[])[_group.Copy(), _group])
        {
            Assert.Equal(ErrorCode.QuotaExceeded, Put(group, "~releases2/app/d"));
            // The empty prefix matches both the key and its settings, but counts the key once.
            Assert.Equal(ErrorCode.Ok, Put(group, "~releases/other/a"));
            Assert.Null(group.State.Quotas.FindDrift(group.State));
        }
    }

    [Fact]
    public void Only_a_rollout_can_exceed_the_size_of_a_transaction()
    {
        static Command Large(string first) => new()
        {
            Transaction = new Transaction
            {
                Then = { Enumerable.Range(0, 200).Select(i => new ConfigOperation { Put = new PutConfig { Key = i == 0 ? first : $"app/{i}" } }) },
            },
        };
        Command rollout = Large("~releases/app/~release");
        Assert.Equal((11, ErrorCode.TooManyOperations), (FeatureLevels.Required(rollout), _group.Apply(rollout).Result.Error));

        Raise();

        Assert.Equal((ErrorCode.Ok, ErrorCode.TooManyOperations), (_group.Apply(rollout).Result.Error, _group.Apply(Large("app/0")).Result.Error));
    }

    [Fact]
    public void The_report_permission_is_unknown_below_level_11()
    {
        Assert.Equal(ErrorCode.InvalidRequest, Apply(PolicyOf(Permission.Report)));
        Raise();
        Assert.Equal(ErrorCode.Ok, Apply(PolicyOf(Permission.Report)));
    }

    [Fact]
    public void Actions_and_clients_are_audited_only_from_level_11()
    {
        static Command Start(string client) => new()
        {
            Client = client,
            AuditAction = AuditAction.StartRollout,
            PutConfig = new PutConfig { Key = "~releases/app/~release" },
        };
        _group.Apply(Start("curl"));
        Raise();
        _group.Apply(Start("curl"));
        _group.Apply(Start("invalid\n"));

        Assert.Equal(
            [("put", "~releases/app/~release", ""), ("start-rollout", "app/", "curl"), ("start-rollout", "app/", "")],
            _group.Copy().State.Audit.Entries.Select(entry => (entry.Change.Action, entry.Change.Name, entry.SessionMetadata)));
    }

    private static AccessPolicy PolicyOf(Permission permission) => new()
    {
        Enabled = true,
        Roles = { new AccessRole { Name = "all", Grants = { new AccessGrant { Permissions = { permission } } } } },
        Bindings = { new AccessBinding { Role = "all", Everybody = true } },
    };

    private static ErrorCode Put(StateGroup group, string key) =>
        group.Apply(new Command { Identity = new Identity { Name = "shop" }, PutConfig = new PutConfig { Key = key } }).Result.Error;

    private ErrorCode Apply(AccessPolicy policy) =>
        _group.Apply(new Command { Identity = QuotaGroup.Operator, PutAccessPolicy = new PutAccessPolicy { Policy = policy } }).Result.Error;

    private void Raise() => _group.Apply(new Command { RaiseFeatureLevel = new RaiseFeatureLevel { Level = 11 } });
}
