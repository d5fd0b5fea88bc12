using Coordinator.Contracts;
using Coordinator.Replica.Instances;

namespace Coordinator.Tests.Replica;

/// <summary>
/// Tests how the leader's silo tracks the application instances that watch settings. Also tests when the silo reports
/// that a rollout must be dropped.
/// </summary>
public sealed class InstanceTableTests
{
    private readonly InstanceTable _table = new();

    [Fact]
    public void Identical_reports_are_aggregated_and_instances_that_stop_reporting_are_removed()
    {
        for (int i = 0; i < 3000; i++)
            _table.Take(Report($"web-{i}", revision: i < 2999 ? 7 : 6), term: 1, nowMs: 0);
        _table.Take(Report("other", prefix: "other/"), term: 1, nowMs: 0);

        InstanceReports found = _table.Find(new FindInstances { Prefix = "app/Shop/" }, term: 1, nowMs: 1000);

        Assert.Equal([(2999, 7L), (1, 6L)], found.Summaries.Select(same => (same.Count, same.Revision)));
        Assert.Equal((10, 1000L), (found.Summaries[0].Names.Count, found.GatheredMs));
        // The report interval grows with the number of instances.
        Assert.True(found.NextMs > 5000);

        _table.Take(Report("web-0"), term: 1, nowMs: 20_000);
        _table.Take(Report("web-0"), term: 1, nowMs: 22_000);
        Assert.Equal(1, Assert.Single(_table.Find(new FindInstances { Prefix = "app/" }, term: 1, nowMs: 22_100).Summaries).Count);
        Assert.Empty(_table.Find(new FindInstances { Prefix = "app/" }, term: 2, nowMs: 22_200).Summaries);
    }

    [Fact]
    public void Rollout_fails_when_an_instance_is_unhealthy_or_stops_reporting()
    {
        _table.Take(Report("well", new InstanceRelease { Id = "a", Key = "~releases/app/~release" }), term: 1, nowMs: 0);
        InstanceReports response =
            _table.Take(Report("ill", new InstanceRelease { Id = "a", Key = "~releases/app/~release", Problem = "It is unhealthy." }), term: 1, nowMs: 10);
        Assert.Equal(("a", "~releases/app/~release", "ill: It is unhealthy."),
            (response.Failed.Single().Id, response.Failed[0].Key, response.Failed[0].Reason));

        ReportInstance trying = Report("gone", new InstanceRelease { Id = "b", Key = "k", OnTrial = true });
        trying.NextMs = 1000;
        _table.Take(trying, term: 1, nowMs: 100);
        // A report can be delayed for seconds on a busy machine.
        for (int nowMs = 1000; nowMs <= 15_000; nowMs += 1000)
            Assert.DoesNotContain(At(nowMs).Failed, failed => failed.Id == "b");
        // After the silo itself was paused, the instance gets extra time to report.
        Assert.DoesNotContain(At(50_000).Failed, failed => failed.Id == "b");
        Assert.Contains(At(55_000).Failed, failed => failed.Id == "b");
    }

    [Fact]
    public void Instance_that_shuts_down_gracefully_does_not_fail_its_rollout()
    {
        ReportInstance trying = Report("web", new InstanceRelease { Id = "a", Key = "k", OnTrial = true });
        _table.Take(trying, term: 1, nowMs: 0);
        _table.Take(new ReportInstance(trying) { Ended = true }, term: 1, nowMs: 100);

        Assert.Empty(At(10_000).Failed);
        Assert.Empty(At(20_000).Failed);
        Assert.Empty(At(20_000).Summaries);
    }

    private InstanceReports At(long nowMs) => _table.Find(new FindInstances { Prefix = "app/" }, term: 1, nowMs);

    private static ReportInstance Report(string name, InstanceRelease? rollout = null, string prefix = "app/", long revision = 7) => new()
    {
        Instance = name,
        Name = name,
        Prefix = prefix,
        Revision = revision,
        NextMs = 5000,
        Releases = { rollout is null ? [] : new[] { rollout } },
    };
}
