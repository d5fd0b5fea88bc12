using Coordinator.Contracts;
using Coordinator.Replica.Instances;

namespace Coordinator.Tests.Replica;

/// <summary>Tests the limits on the memory that instance reports use.</summary>
public sealed class InstanceLimitsTests
{
    private static readonly string LongText = new('x', ClusterRules.ProblemCharactersMax);

    private readonly InstanceTable _table = new();

    [Fact]
    public void One_identity_cannot_use_all_memory_and_gets_its_share_back_when_its_instances_are_gone()
    {
        int accepted = Fill(nowMs: 0);

        Assert.InRange((long)accepted * Large("flood", 0).CalculateSize(), 1, InstanceReportMemoryBudget.MaxBytes / 4);
        Assert.Equal(ErrorCode.Ok, _table.Take(Large("flood", 0), term: 1, nowMs: 0).Refusal);
        ReportInstance other = Large("shop", -1);
        Assert.Equal(ErrorCode.Ok, _table.Take(other, term: 1, nowMs: 0).Refusal);

        for (int hours = 1; hours <= 5; hours++)
            _table.Find(new FindInstances { Prefix = "other/" }, term: 1, nowMs: hours * 3_600_000);
        Assert.Equal(accepted, Fill(nowMs: 5 * 3_600_000, first: 10_000));
    }

    [Fact]
    public void The_failures_of_one_identity_are_limited_and_do_not_displace_those_of_another()
    {
        RecentRolloutFailures failures = new();
        failures.Add(new ReportInstance { Identity = "shop" }, new InstanceRelease { Id = "0" }, "It failed.", nowMs: 0);
        for (int i = 0; i < 1000; i++)
            failures.Add(new ReportInstance { Identity = "flood" }, new InstanceRelease { Id = $"{i}" }, "It failed.", nowMs: 0);

        Assert.Equal(
            [1, RecentRolloutFailures.MaxPerIdentity], failures.TakeDue(nowMs: 0).CountBy(failure => failure.Reporter.Identity).Select(count => count.Value));
    }

    [Fact]
    public void Many_different_reports_do_not_hide_a_rejection()
    {
        for (int i = 0; i <= 1000; i++)
        {
            CheckedDraft result = new() { Id = "draft", Problem = i == 1000 ? "It is invalid." : "" };
            _table.Take(new ReportInstance { Instance = $"{i}", Prefix = "app/", Labels = { $"{i}" }, Checked = { result } }, term: 1, nowMs: 0);
        }

        InstanceReports found = _table.Find(new FindInstances { Prefix = "app/", Check = "draft" }, term: 1, nowMs: 0);

        Assert.Contains(found.Summaries, same => same.Checked.Problem.Length > 0);
    }

    private int Fill(long nowMs, int first = 0) =>
        Enumerable.Range(first, 5000).TakeWhile(i => _table.Take(Large("flood", i), term: 1, nowMs).Refusal == ErrorCode.Ok).Count();

    private static ReportInstance Large(string identity, int number) => new()
    {
        Instance = $"{number:D6}",
        Identity = identity,
        Prefix = "app/",
        Checked = { Enumerable.Range(0, ClusterRules.ReportedChecksMax).Select(i => new CheckedDraft { Id = $"{i}", Problem = LongText }) },
    };
}
