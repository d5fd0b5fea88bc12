using Coordinator.Grains;
using Coordinator.Grains.Orleans;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace Coordinator.Tests.Orleans;

/// <summary>Tests silos of one application that are configured with different databases.</summary>
public sealed class OneClusterTests(PostgresServer server) : SiloScenario(server)
{
    private static readonly FoundElsewhere Other = new("S1", IsBefore: false, Answers: true, ClusterId: null);

    private readonly FakeTimeProvider _time = new();
    private IReadOnlyList<FoundElsewhere> _others = [];
    private string? _notice;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_silo_with_a_different_database_fails_to_start_while_other_silos_run_a_cluster(bool holdsOne)
    {
        await ReadyAsync();
        Guid running = await Running[0].Groups.Founded;
        OrleansGroupOptions wrong = Options() with { ConnectionString = Server.ConnectionString(await CreateDatabaseAsync()) };
        if (holdsOne)
        {
            TestSilo alone = await StartAsync(wrong);
            await alone.Groups.Founded.WaitAsync(Patience);
            await StopAsync(alone);
        }
        TestSilo beside = await StartAsync(wrong, clustering: Options().ConnectionString);
        GroupStartException refusal = await Assert.ThrowsAsync<GroupStartException>(() => beside.Groups.Founded.WaitAsync(Patience));
        Assert.Contains($"runs cluster {running}", refusal.Message, StringComparison.Ordinal);
        Assert.Contains(holdsOne ? "contains cluster" : "is empty", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Only_the_first_of_several_starting_silos_bootstraps_the_cluster_unless_it_times_out()
    {
        OneCluster one = NewStart();
        _others = [Other with { IsBefore = true }];
        Assert.False(await one.MayFoundAsync(CancellationToken.None));
        Assert.Contains("Waiting for silo S1 to bootstrap the cluster", _notice, StringComparison.Ordinal);
        _time.Advance(TimeSpan.FromMinutes(1));
        Assert.True(await one.MayFoundAsync(CancellationToken.None));
        Assert.Null(_notice);
        _others = [Other];
        Assert.True(await NewStart().MayFoundAsync(CancellationToken.None));
    }

    [Fact]
    public async Task Bootstrap_waits_for_an_unresponsive_silo_because_it_may_run_the_cluster()
    {
        OneCluster one = NewStart();
        _others = [Other with { Answers = false }];
        Assert.False(await one.MayFoundAsync(CancellationToken.None));
        _time.Advance(TimeSpan.FromMinutes(1));
        Assert.False(await one.MayFoundAsync(CancellationToken.None));
        Assert.Contains("silo S1, which may already run the cluster, is not responding", _notice, StringComparison.Ordinal);
        _others = [];
        Assert.True(await one.MayFoundAsync(CancellationToken.None));
    }

    [Fact]
    public async Task A_silo_rechecks_its_databases_for_a_newly_bootstrapped_cluster_before_it_fails()
    {
        OneCluster one = NewStart();
        _others = [Other with { ClusterId = Guid.NewGuid() }];
        Assert.False(await one.MayFoundAsync(CancellationToken.None));
        await one.CheckAsync(_others[0].ClusterId!.Value, CancellationToken.None);
        await Assert.ThrowsAsync<GroupStartException>(() => one.MayFoundAsync(CancellationToken.None));
        await Assert.ThrowsAsync<GroupStartException>(() => one.CheckAsync(Guid.NewGuid(), CancellationToken.None));
    }

    private OneCluster NewStart() => new(_ => Task.FromResult(_others), new FoundingNotice(notice => _notice = notice, NullLogger.Instance), _time);
}
