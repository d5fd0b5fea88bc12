using Coordinator.Tests.EndToEnd;
using Xunit.Abstractions;

namespace Coordinator.Tests.Guarantees;

/// <summary>
/// Checks failovers of the database between two zones, each of which runs one instance with default options. The
/// checker sees only what the callers observed, and applies no exception.
/// </summary>
[Collection(AvailabilityRuns.Name)]
[Trait("Category", "Availability")]
[Trait("Category", "Long")]
[Trait("Category", "Processes")]
public sealed class ZoneFailoverTests(ITestOutputHelper output)
{
    [FactWithMachines]
    public Task A_failover_that_loses_a_takeover_gives_no_grant_two_holders_with_direct_connections() => RunAsync("direct", "outage");

    [FactWithMachines]
    public Task A_failover_that_loses_a_takeover_and_keeps_the_timeline_gives_no_grant_two_holders() => RunAsync("through-database", "disk-outage");

    [FactWithMachines]
    public Task A_lossless_failover_keeps_all_grants_with_direct_connections() => RunAsync("direct", "lossless");

    [FactWithMachines]
    public Task A_lossless_failover_keeps_all_grants_through_the_database() => RunAsync("through-database", "lossless");

    private Task RunAsync(string deployment, string scenario) => FailureMatrixTests.RunAsync(output, "zones", deployment, scenario);
}
