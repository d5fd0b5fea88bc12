using Coordinator.Contracts;
using Coordinator.Replica.State;

namespace Coordinator.Tests.State;

/// <summary>
/// Tests the CPU cost of changing the access policy. The change is a single log entry, so the Raft group is blocked
/// while it is applied.
/// </summary>
public sealed class PolicyCostTests
{
    private const int People = 50_000;

    [Fact]
    [Trait("Category", "Slow")]
    [LinuxOnly]
    public void Policy_with_thousands_of_identities_is_applied_quickly_with_thousands_of_sessions()
    {
        var group = new StateGroup();
        var policy = new AccessPolicy
        {
            Enabled = true,
            Roles = { new AccessRole { Name = "holders", Grants = { new AccessGrant { Permissions = { Permission.Hold } } } } },
            Bindings = { new AccessBinding { Role = "holders" } },
            Quotas = { new AccessQuota { Limits = { new QuotaLimit { Kind = QuotaKind.Sessions, Limit = 2 } } } },
        };
        for (int i = 0; i < People; i++)
        {
            string name = $"somebody/{i:d6}";
            policy.Bindings[0].Identities.Add(name);
            policy.Quotas[0].Identities.Add(name);
            group.Apply(CreateSession(name));
        }

        TimeSpan spent = ThreadCpuTime.Of(() =>
        {
            ApplyResult put = group.Apply(new Command
            {
                Identity = new Identity { Operator = true },
                PutAccessPolicy = new PutAccessPolicy { Policy = policy },
            });
            Assert.Equal(ErrorCode.Ok, put.Result.Error);
            for (int i = 0; i < People; i++)
                group.Apply(CreateSession($"somebody/{i:d6}"));
        });

        Assert.Equal(2 * People, group.State.SessionCount);
        Assert.True(spent < TimeSpan.FromSeconds(3), $"The operation used {spent.TotalSeconds:f1} s of CPU time.");
    }

    private static Command CreateSession(string name) => new()
    {
        Identity = new Identity { Name = name },
        CreateSession = new CreateSession { TtlUs = 10 * StateGroup.Second },
    };
}
