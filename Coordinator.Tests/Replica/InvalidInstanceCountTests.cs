using Coordinator.Contracts;
using Coordinator.Replica.Instances;

namespace Coordinator.Tests.Replica;

public sealed class InvalidInstanceCountTests
{
    [Fact]
    public void An_instance_with_several_sources_counts_once_while_it_reports_to_this_leader()
    {
        InstanceTable table = new();
        table.Take(new ReportInstance { Instance = "1", Name = "web", Prefix = "app/", InvalidOptions = { "Shop" } }, term: 1, nowMs: 0);
        table.Take(new ReportInstance { Instance = "2", Name = "web", Prefix = "secrets/", InvalidOptions = { "Shop" } }, term: 1, nowMs: 0);
        table.Take(new ReportInstance { Instance = "3", Name = "worker", Prefix = "app/" }, term: 1, nowMs: 0);

        Assert.Equal(1, table.CountInvalid(term: 1, nowMs: 1));
        Assert.Equal(0, table.CountInvalid(term: 1, nowMs: 60_000));
        Assert.Equal(0, table.CountInvalid(term: 2, nowMs: 1));
    }
}
