using System.Net;
using Coordinator.Tests.Postgres;
using Npgsql;
using Orleans.Runtime;

namespace Coordinator.Tests.Orleans;

/// <summary>Tests a running silo whose membership table is restored to an earlier state.</summary>
public sealed class MembershipRollbackTests(PostgresServer server) : SiloScenario(server)
{
    private IClusterMembershipService Membership => Running[0].Get<IClusterMembershipService>();

    private SiloStatus OwnStatus => Membership.CurrentSnapshot.GetSiloStatus(Running[0].Address);

    [Theory]
    [InlineData(2)]
    [InlineData(20)]
    public async Task A_silo_sees_members_that_joined_after_the_restore(int versionBeforeRestore)
    {
        await ReadyAsync();
        await ChangeTableAsync($"UPDATE membership SET version = {versionBeforeRestore}");
        SiloAddress joined = SiloAddress.New(IPAddress.Loopback, FreePort.Find(), 1);

        await ChangeTableAsync(
            $"""
            UPDATE membership SET version = 2;
            INSERT INTO member VALUES ('test', '127.0.0.1', {joined.Endpoint.Port}, 1, 'joined', 'host', 3, 0, NULL, now(), now())
            """);

        await RefreshUntilAsync(() => Membership.CurrentSnapshot.Members.ContainsKey(joined), "the silo sees the new member");
        Assert.Equal(SiloStatus.Active, OwnStatus);
    }

    [Theory]
    [InlineData("DELETE FROM member; UPDATE membership SET version = 0")]
    [InlineData("DELETE FROM member")]
    [InlineData("UPDATE member SET status = 2; UPDATE membership SET version = 1")]
    public async Task A_silo_leaves_the_cluster_if_the_restored_membership_table_does_not_list_it_as_active(string restore)
    {
        await ReadyAsync();

        await ChangeTableAsync(restore);

        await RefreshUntilAsync(() => OwnStatus == SiloStatus.Dead, "the silo considers itself dead");
        Assert.False(Running[0].Groups.IsReady);
    }

    [Fact]
    public async Task Reading_an_intact_table_does_not_change_its_version()
    {
        await ReadyAsync();
        MembershipVersion version = Membership.CurrentSnapshot.Version;

        await Membership.Refresh(default, CancellationToken.None);

        Assert.Equal(version, Membership.CurrentSnapshot.Version);
    }

    private Task RefreshUntilAsync(Func<bool> condition, string description) => UntilAsync(
        async () =>
        {
            await Membership.Refresh(default, CancellationToken.None);
            return condition();
        },
        description);

    private async Task ChangeTableAsync(string sql)
    {
        await using NpgsqlConnection connection = await Server.ConnectAsync(Database);
        await using NpgsqlCommand command = new($"SET search_path = coordinator_orleans; {sql}", connection);
        await command.ExecuteNonQueryAsync();
        await Membership.Refresh(default, CancellationToken.None);
    }
}
