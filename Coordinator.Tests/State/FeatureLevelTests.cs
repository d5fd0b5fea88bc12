using Coordinator.Contracts;
using Coordinator.Raft;
using Coordinator.Replica.State;

namespace Coordinator.Tests.State;

/// <summary>Rule 25: what apply does depends on the replicated level, never on the program.</summary>
public sealed class FeatureLevelTests
{
    [Fact]
    public void A_command_of_a_later_level_is_applied_as_a_program_applies_it_that_does_not_know_it()
    {
        Group known = AtLevel(FeatureLevels.First);
        Group unknown = AtLevel(FeatureLevels.First);
        Group.IsRefused(known.Apply(Check()), ErrorCode.InvalidRequest);
        // To such a program the operation is a field that it skips.
        Group.IsRefused(unknown.Apply(new Command()), ErrorCode.InvalidRequest);
        Assert.Equal(unknown.Snapshot(), known.Snapshot());
    }

    [Fact]
    public void From_its_level_on_a_command_is_applied()
    {
        Group group = AtLevel(FeatureLevels.First);
        group.Apply(Raise(FeatureLevels.StateHashInLog));
        Assert.Equal(ErrorCode.Ok, group.Apply(Check()).Result.Error);
    }

    [Fact]
    public void A_level_rises_and_never_falls_and_is_in_the_snapshot_and_in_the_hash()
    {
        Group raised = AtLevel(FeatureLevels.First);
        Group same = AtLevel(FeatureLevels.First);
        raised.Apply(Raise(FeatureLevels.StateHashInLog));
        same.Apply(Raise(FeatureLevels.First));
        Assert.Equal(FeatureLevels.StateHashInLog, raised.Copy().State.FeatureLevel);
        Assert.Equal(FeatureLevels.First, same.State.FeatureLevel);
        Assert.NotEqual(same.State.Hash, raised.State.Hash);
        Assert.NotEqual(same.State.ContentsHash(), raised.State.ContentsHash());
        raised.Apply(Raise(FeatureLevels.First));
        Assert.Equal(FeatureLevels.StateHashInLog, raised.State.FeatureLevel);
    }

    [Fact]
    public void A_check_counts_in_the_hash_with_what_it_says()
    {
        Group one = AtLevel(FeatureLevels.StateHashInLog);
        Group other = AtLevel(FeatureLevels.StateHashInLog);
        one.Apply(new Command { CheckState = new CheckState { VerifiedIndex = 1, VerifiedHash = 5 } });
        other.Apply(new Command { CheckState = new CheckState { VerifiedIndex = 1, VerifiedHash = 6 } });
        Assert.NotEqual(one.State.Hash, other.State.Hash);
    }

    [Fact]
    public void Before_its_level_a_policy_is_taken_without_quotas_and_a_key_is_nobodys()
    {
        Group late = AtLevel(FeatureLevels.AccessRights), early = AtLevel(FeatureLevels.AccessRights);
        Command put = PutPolicy(new AccessQuota { Everybody = true, Limits = { new QuotaLimit { Kind = QuotaKind.Keys } } });
        Assert.Equal(FeatureLevels.Quotas, FeatureLevels.Required(put));

        late.Apply(put);
        early.Apply(PutPolicy());
        var write = new Command { Identity = new Identity { Name = "shop" }, PutConfig = new PutConfig { Key = "a" } };
        Assert.Equal(ErrorCode.Ok, late.Apply(write).Result.Error);
        early.Apply(write);

        // Byte for byte what a program writes that knows no quotas: the level's own fields come with the level.
        Assert.Equal(early.Snapshot(), late.Snapshot());
        Assert.Equal(late.State.ContentsHash(), late.Copy().State.ContentsHash());
        late.Apply(Raise(FeatureLevels.Quotas));
        Assert.Equal(late.State.ContentsHash(), late.Copy().State.ContentsHash());
    }

    [Fact]
    public void Before_its_level_a_field_is_not_there_though_the_rules_would_refuse_it()
    {
        Group late = AtLevel(FeatureLevels.Jobs - 1), early = AtLevel(FeatureLevels.Jobs - 1);
        foreach (Group group in (Group[])[late, early])
        {
            bool isLate = group == late;
            long session = group.Create();
            AcquireLock acquire = Group.Permits("s", 1, of: 1);
            acquire.AtLeastUs = isLate ? -1 : 0;
            Group.IsGranted(group.Acquire(session, acquire), group.LastIndex);
            var release = new ReleaseLock { Kind = HoldingKind.Semaphore, Name = "s", Result = isLate ? new RunResult { RetryAfterUs = -1 } : null };
            Assert.Equal(ErrorCode.Ok, group.Apply(new Command { SessionId = session, ReleaseLock = release }).Result.Error);
        }
        Assert.Equal(early.Snapshot(), late.Snapshot());
    }

    [Fact]
    public void Before_its_level_a_quota_of_jobs_is_of_an_unknown_kind()
    {
        Command put = PutPolicy(new AccessQuota { Everybody = true, Limits = { new QuotaLimit { Kind = QuotaKind.Jobs } } });
        Assert.Equal(FeatureLevels.Jobs, FeatureLevels.Required(put));
        Group.IsRefused(AtLevel(FeatureLevels.Jobs - 1).Apply(put), ErrorCode.InvalidRequest);
        Assert.Equal(ErrorCode.Ok, AtLevel(FeatureLevels.Jobs).Apply(put).Result.Error);
        Assert.Equal(QuotaKind.Jobs, put.PutAccessPolicy.Policy.Quotas[0].Limits[0].Kind);
    }

    private static Command PutPolicy(params AccessQuota[] quotas) => new()
    {
        Identity = new Identity { Name = "operator", Operator = true },
        PutAccessPolicy = new PutAccessPolicy
        {
            Policy = new AccessPolicy
            {
                Enabled = true,
                Roles = { new AccessRole { Name = "all", Grants = { new AccessGrant { Permissions = { Permission.Write } } } } },
                Bindings = { new AccessBinding { Role = "all", Everybody = true } },
                Quotas = { quotas },
            },
        },
    };

    [Theory]
    [InlineData(0)]
    [InlineData(-1)]
    public void There_is_no_level_below_the_first(int level)
    {
        Group.IsRefused(AtLevel(FeatureLevels.First).Apply(Raise(level)), ErrorCode.InvalidRequest);
        Assert.Throws<ArgumentOutOfRangeException>(() => AtLevel(level));
    }

    private static Group AtLevel(int level) => new(CoordinationState.Create(
        StateSettings.Default, Group.Membership(), 1, new Term(1), featureLevel: level));

    private static Command Raise(int level) => new() { RaiseFeatureLevel = new RaiseFeatureLevel { Level = level } };

    private static Command Check() => new() { CheckState = new CheckState() };
}
