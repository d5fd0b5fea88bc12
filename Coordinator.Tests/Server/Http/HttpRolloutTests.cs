using Coordinator.Contracts;

namespace Coordinator.Tests.Server.Http;

/// <summary>
/// Tests settings rollouts on a cluster that does not support them. <c>SettingsRolloutTests</c> covers rollouts on a
/// real application.
/// </summary>
public sealed class HttpRolloutTests
{
    [Fact]
    public async Task A_rollout_is_rejected_without_writes_if_the_leader_runs_an_older_version()
    {
        await using HttpTestSilo silo = await HttpTestSilo.StartAsync();

        (await silo.SendAsync("POST", "/v1/releases", """{"prefix":"a/","changes":[{"put":"a/b","value":"1"}]}""")).AssertProblem(ErrorCode.MemberNotUpgraded);
        (await silo.SendAsync("GET", "/v1/instances?prefix=a/")).AssertProblem(ErrorCode.MemberNotUpgraded);

        Assert.Empty(silo.Group.Proposed);
    }
}
