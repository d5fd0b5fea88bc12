using Coordinator.Client;
using Coordinator.Contracts;
using Coordinator.Replica.State;
using Coordinator.Tests.Server.Rollouts;

namespace Coordinator.Tests.State;

/// <summary>Tests which concurrent changes outdate the validation of a command.</summary>
public sealed class StaleSettingsValidationDetectorTests
{
    [Theory]
    [InlineData("app/Range/Min", false, true)]
    [InlineData("app/Range/Min", true, true)]
    [InlineData("app/range__Other", false, true)]
    [InlineData("app/@root", false, true)]
    [InlineData("app/Counter", false, false)]
    [InlineData("app/Range/~partitions/plan", false, false)]
    public async Task Only_a_change_to_a_section_that_was_read_outdates_a_validation(string key, bool deletes, bool isOutdated)
    {
        await using RolloutServer server = await RolloutServer.StartAsync();
        CoordinatorConfiguration stored = server.Operator;
        await stored.Transaction().Then(Step.Put("app/Range/Min", "0"), Step.Put("app/Range/Max", "9")).ExecuteAsync();
        SettingsVersion read = ValidationRules.VersionOf(
            "app/", ValidationRules.SectionsOf(["Range:Min"]), (await stored.SnapshotAsync("app/")).Entries.Select(entry => (entry.Key, entry.ModifyRevision)));
        await stored.Transaction().Then(deletes ? Step.Delete(key) : Step.Put(key, "5")).ExecuteAsync();

        Exception? error = await Xunit.Record.ExceptionAsync(
            () => stored.Transaction().Then(Step.Put("app/Range/Max", "1")).SendAsync(new ValidationBasis { Sources = { read } }, CancellationToken.None));

        Assert.Equal((isOutdated, isOutdated ? "9" : "1"), (error is not null, (await stored.GetAsync("app/Range/Max"))!.GetString()));
    }

    [Fact]
    public void A_group_ignores_the_basis_until_its_upgrade_is_confirmed() => Assert.Null(FeatureLevels.AsReadAt(
        FeatureLevels.ValidationGuards - 1, new Command { PutConfig = new PutConfig(), ValidationBasis = new ValidationBasis() }).ValidationBasis);
}
