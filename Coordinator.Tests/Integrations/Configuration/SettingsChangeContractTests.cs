using System.Diagnostics;
using System.Net;
using System.Text.Json;
using Coordinator.Client;
using Coordinator.Configuration;
using Coordinator.Contracts;
using Coordinator.Settings.Changes;
using Coordinator.Settings.Rollouts;
using Coordinator.Tests.Server;

namespace Coordinator.Tests.Integrations.Configuration;

/// <summary>
/// Runs each kind of change through coordctl, the console's routes and the API, and compares the reported result with
/// the options and feature flags of a running application.
/// </summary>
[Trait("Category", "Slow")]
public sealed class SettingsChangeContractTests(InProcessGroupFixture group) : IClassFixture<InProcessGroupFixture>
{
    private const string Checked = "Checked by 1 instance";

    private readonly string _prefix = ChangedApplication.NewPrefix();

    public static IEnumerable<object?[]> AllCombinations =>
        from shape in Enum.GetValues<HostShape>()
        from isLayered in (bool[])[false, true]
        from usesConsole in (bool[])[false, true]
        select new object?[] { shape, isLayered, usesConsole };

    private CoordinatorConfiguration Stored => group.Client.Configuration;

    private OperatorTool Coordctl => new(group.Address, console: null);

    [Theory]
    [InlineData(HostShape.ApplicationBuilder, true, false)]
    [InlineData(HostShape.DefaultBuilder, true, true)]
    internal async Task A_change_does_what_the_tool_reports(HostShape shape, bool isLayered, bool usesConsole)
    {
        await using HttpTestSilo silo = await group.ServeAsync();
        OperatorTool tool = new(group.Address, usesConsole ? silo : null);
        (await tool.PutAsync($"{_prefix}Store/Name", "first")).AssertApplied("Not validated, because no instance");
        using ChangedApplication app = await StartAsync(shape, isLayered);

        await PutAndDeleteAsync(tool, app);
        await ImportAsync(tool, app);
        await EditHiddenValueAsync(tool, app);
        await RollBackAsync(tool, app);
        await WriteThroughApiAsync(silo, app, shape, isLayered);
        if (isLayered)
            await LoseToLaterSourcesAsync(tool, app);
        await MeetCanaryAsync(tool, app, shape);
    }

    [Theory]
    [Trait("Category", "Long")]
    [Trait("Category", "Extended")]
    [MemberData(nameof(AllCombinations))]
    internal Task A_change_does_what_the_tool_reports_in_every_combination(HostShape shape, bool isLayered, bool usesConsole) =>
        A_change_does_what_the_tool_reports(shape, isLayered, usesConsole);

    [Theory]
    [InlineData(1_001, 1)]
    [InlineData(300, 10_000)]
    [InlineData(12_000, 1)]
    public async Task An_instance_sees_all_of_an_import_or_none(int count, int length)
    {
        long before = (await Stored.PutAsync($"{_prefix}Store/Name", "first")).Revision;
        using ChangedApplication app = await StartAsync(HostShape.ApplicationBuilder);
        string file = JsonSerializer.Serialize(new { Bulk = Enumerable.Range(0, count).ToDictionary(i => $"K{i}", _ => new string('x', length)) });

        ToolResult result = await Coordctl.ImportAsync(_prefix, file);

        await app.SettleAsync();
        result.AssertApplied("");
        Assert.Equal([count], app.BulkCounts.Where(seen => seen > 0).Distinct());
        Assert.Single((await Stored.SnapshotAsync($"{_prefix}Bulk/")).Entries.DistinctBy(entry => entry.ModifyRevision));
        Assert.Equal(count + 2, await Stored.CountAsync(_prefix));

        (await Coordctl.RollBackAsync(_prefix, before)).AssertApplied("");
        await app.SettleAsync();
        Assert.Equal((0, count), (app.BulkCount, app.BulkCounts.Distinct().Sum()));
    }

    [Fact]
    public async Task No_instance_sees_a_part_of_an_import_whose_writer_has_stopped()
    {
        await Stored.PutAsync($"{_prefix}Store/Name", "first");
        using ChangedApplication running = await StartAsync(HostShape.ApplicationBuilder);
        await using CoordinatorClient importer = new(new CoordinatorClientOptions { Endpoints = [group.Address] });
        await new SettingsChangeWriter(new ClientRolloutStore(importer.Configuration))
            .SendAsync([], [Step.Put($"{_prefix}Bulk/A", "1").Operation], basis: null, default, new StagedPart { TransactionId = 1 });

        using ChangedApplication during = await StartAsync(HostShape.ApplicationBuilder);
        (await Coordctl.PutAsync($"{_prefix}Store/Items", "7", "unchecked")).AssertApplied("");
        Assert.Equal((7, 7), ((await running.SettleAsync()).Items, (await during.SettleAsync()).Items));

        await importer.DisposeAsync();
        using ChangedApplication after = await StartAsync(HostShape.ApplicationBuilder);
        await running.SettleAsync();
        Assert.Equal((0, 0, 0), (running.BulkCount, during.BulkCount, after.BulkCount));
        Assert.Equal(0, await Stored.CountAsync($"{_prefix}Bulk/"));
    }

    [Theory]
    [InlineData(HostShape.DefaultBuilder)]
    [InlineData(HostShape.WebApplication)]
    internal async Task A_host_starts_with_the_last_valid_log_levels(HostShape shape)
    {
        string[] keys = [$"{_prefix}Logging/Console/LogLevel/Shop", $"{_prefix}Logging/LogLevel/Default"];
        await Stored.PutAsync($"{_prefix}Store/Name", "first");
        await Stored.PutAsync(keys[1], "Error");
        foreach (string key in keys)
            await Stored.PutAsync(key, "Warnng");

        using ChangedApplication app = await StartAsync(shape);
        await app.SettleAsync();

        Assert.Equal((null, "Error"), (app.Guarded.Configuration["Logging:Console:LogLevel:Shop"], app.Guarded.Configuration["Logging:LogLevel:Default"]));
        await app.Guarded.AssertRejectsAsync(keys);

        await Stored.Transaction().Then(Step.Delete(keys[0]), Step.Put(keys[1], "Critical")).ExecuteAsync();
        await app.SettleAsync();
        Assert.Equal("Critical", app.Guarded.Configuration["Logging:LogLevel:Default"]);
        await app.Guarded.AssertRejectsAsync();
    }

    [Fact]
    public async Task A_value_that_is_too_large_for_a_draft_is_stored_and_reported_as_not_validated()
    {
        await Stored.PutAsync($"{_prefix}Store/Name", "first");
        using ChangedApplication app = await StartAsync(HostShape.ApplicationBuilder);

        ToolResult result = await Coordctl.PutAsync($"{_prefix}Store/Name", new string('x', Limits.ValueBytesMax));

        result.AssertApplied("Not validated, because the change is too large");
        Assert.Equal(Limits.ValueBytesMax, (await app.SettleAsync()).Name!.Length);
    }

    [Fact]
    public async Task A_rollback_does_not_wait_for_an_unresponsive_instance()
    {
        long then = (await Stored.PutAsync($"{_prefix}Size", "1")).Revision;
        await Stored.PutAsync($"{_prefix}Size", "2");
        ReportInstance paused = new() { Instance = "paused", Name = "paused", Prefix = _prefix, NextMs = 15_000 };
        await Stored.RequestInstancesAsync(_prefix, new ClusterRequest { ReportInstance = paused }, default);
        long began = Stopwatch.GetTimestamp();

        ToolResult result = await Coordctl.RollBackAsync(_prefix, then);

        Assert.InRange(Stopwatch.GetElapsedTime(began), TimeSpan.Zero, SettingsChangeValidator.Timeout);
        result.AssertApplied("No response from 1 instance (paused)");
        result.AssertApplied("Not validated");
        Assert.Equal("1", (await Stored.GetAsync($"{_prefix}Size"))!.GetString());
    }

    private async Task PutAndDeleteAsync(OperatorTool tool, ChangedApplication app)
    {
        (await tool.PutAsync($"{_prefix}Store/Items", "20")).AssertApplied(Checked);
        (await tool.PutAsync($"{_prefix}Store/Items", "2O")).AssertRejected("StoreOptions");
        (await tool.DeleteAsync($"{_prefix}Store/Name")).AssertRejected("The Name field is required");
        Assert.Equal((20, "first"), ((await app.SettleAsync()).Items, app.Store.Name));
        await app.Guarded.AssertRejectsAsync();

        (await tool.PutAsync($"{_prefix}Store/Items", "2O", "unchecked")).AssertApplied("Not validated, because validation was skipped");
        Assert.Equal(20, (await app.SettleAsync()).Items);
        await app.Guarded.AssertRejectsAsync($"{_prefix}Store/Items");

        (await tool.DeleteAsync($"{_prefix}Store/Items")).AssertApplied(Checked);
        Assert.Equal(1, (await app.SettleAsync()).Items);

        // The options read an entry of a dictionary only before its deletion.
        (await tool.PutAsync($"{_prefix}Store/Limits/Daily", "3")).AssertApplied(Checked);
        (await tool.DeleteAsync($"{_prefix}Store/Limits/Daily")).AssertApplied(Checked);

        string flag = $"{_prefix}feature_management/feature_flags/Search";
        (await tool.PutAsync(flag, """{"id":"Search","enabled":true}""")).AssertApplied(Checked);
        (await tool.PutAsync(flag, """{"id":"Search","enabled":"no"}""")).AssertRejected("Feature flag Search");
        await app.SettleAsync();
        Assert.True(await app.Features.IsEnabledAsync("Search"));
    }

    private async Task ImportAsync(OperatorTool tool, ChangedApplication app)
    {
        (await tool.ImportAsync(_prefix, """{"Store":{"Name":"second","Items":5000}}""")).AssertRejected("StoreOptions");
        Assert.Equal("first", (await app.SettleAsync()).Name);

        (await tool.ImportAsync(_prefix, """{"Store":{"Name":"second","Items":5}}""")).AssertApplied(Checked);
        Assert.Equal((5, "second"), ((await app.SettleAsync()).Items, app.Store.Name));
    }

    private async Task EditHiddenValueAsync(OperatorTool tool, ChangedApplication app)
    {
        (await tool.PutAsync($"{_prefix}Store", """{"Items":6,"Max":50}""")).AssertRejected($"{_prefix}Store/Items would hide");
        Assert.Equal((5, 100), ((await app.SettleAsync()).Items, app.Store.Max));

        (await tool.PutAsync($"{_prefix}Store", """{"Items":6,"Max":50}""", "replace")).AssertApplied($"deletes {_prefix}Store/Items");
        Assert.Equal((6, 50), ((await app.SettleAsync()).Items, app.Store.Max));

        await Stored.PutAsync($"{_prefix}store__items", "7");
        (await tool.PutAsync($"{_prefix}Store", """{"Items":6,"Max":60}""")).AssertApplied($"The key {_prefix}store__items still determines");
        Assert.Equal((7, 60), ((await app.SettleAsync()).Items, app.Store.Max));

        (await tool.DeleteAsync($"{_prefix}store__items")).AssertApplied($"The key {_prefix}Store still determines");
        Assert.Equal(6, (await app.SettleAsync()).Items);
    }

    private async Task RollBackAsync(OperatorTool tool, ChangedApplication app)
    {
        long invalid = (await Stored.PutAsync($"{_prefix}Store/Items", "5000")).Revision;
        long valid = (await Stored.PutAsync($"{_prefix}Store/Items", "8")).Revision;
        await Stored.Transaction().Then(Step.Put($"{_prefix}Store/Items", "9"), Step.Delete($"{_prefix}feature_management/feature_flags/Search"))
            .ExecuteAsync();
        await app.SettleAsync();

        (await tool.RollBackAsync(_prefix, invalid)).AssertRejected("StoreOptions");
        Assert.Equal((9, false), ((await app.SettleAsync()).Items, await app.Features.IsEnabledAsync("Search")));

        (await tool.RollBackAsync(_prefix, invalid, "unchecked")).AssertApplied("Not validated");
        Assert.Equal(9, (await app.SettleAsync()).Items);

        (await tool.RollBackAsync(_prefix, valid)).AssertApplied(Checked);
        Assert.Equal((8, true), ((await app.SettleAsync()).Items, await app.Features.IsEnabledAsync("Search")));
    }

    /// <summary>A plain write succeeds, and neither a running nor a starting instance uses an invalid value.</summary>
    private async Task WriteThroughApiAsync(HttpTestSilo silo, ChangedApplication app, HostShape shape, bool isLayered)
    {
        Assert.Null((await Stored.PutAsync($"{_prefix}Store/Items", "2O")).Check);
        Assert.Equal(HttpStatusCode.OK, (await silo.SendAsync("PUT", $"/v1/config/{_prefix}Store/Name", "\"\"")).Status);
        await Stored.ImportAsync(_prefix, [new("Store:Max", "70")]);
        await app.SettleAsync();

        using (ChangedApplication started = await StartAsync(shape, isLayered))
        {
            foreach (ChangedApplication instance in (ChangedApplication[])[app, started])
            {
                Assert.Equal((8, "second", 70), (instance.Store.Items, instance.Store.Name, instance.Store.Max));
                await instance.Guarded.AssertRejectsAsync($"{_prefix}Store/Items", $"{_prefix}Store/Name");
            }
        }

        await Stored.ImportAsync(_prefix, [new("Store:Items", "10"), new("Store:Name", "third")]);
        Assert.Equal((10, "third"), ((await app.SettleAsync()).Items, app.Store.Name));
    }

    private async Task LoseToLaterSourcesAsync(OperatorTool tool, ChangedApplication app)
    {
        (await tool.PutAsync($"{_prefix}Store/Min", "2")).AssertApplied("EnvironmentVariablesConfigurationProvider overrides Store:Min");
        Assert.Equal(1, (await app.SettleAsync()).Min);

        await Stored.PutAsync($"{app.LaterPrefix}Store", """{"Max":80}""");
        await UntilAsync(() => app.Store.Max == 80);
        (await tool.PutAsync($"{_prefix}Store/Max", "90")).AssertRejected($"the key {app.LaterPrefix}Store hides");
        CoordinatorException hidden = await Assert.ThrowsAsync<CoordinatorException>(() => Stored.RollOutAsync(_prefix, [new("Store:Max", "90")]));
        Assert.Contains($"the key {app.LaterPrefix}Store hides", hidden.Message, StringComparison.Ordinal);
        Assert.Equal("70", (await Stored.GetAsync($"{_prefix}Store/Max"))!.GetString());
    }

    private async Task MeetCanaryAsync(OperatorTool tool, ChangedApplication app, HostShape shape)
    {
        using ChangedApplication canary = new(group, shape, isLayered: false, _prefix, labels: "canary");
        await canary.StartAsync();
        long before = (await Stored.PutAsync($"{_prefix}Store/Items", "11")).Revision;
        await Stored.RollOutAsync(_prefix, [new("Store:Items", "12")], "canary", new RolloutOptions { SkipValidation = true });
        await UntilAsync(() => canary.Store.Items == 12);

        string advice = $"coordctl config drop {_prefix}";
        (await tool.PutAsync($"{_prefix}store__items", "13", "unchecked")).AssertRejected(advice);
        (await tool.DeleteAsync($"{_prefix}Store/Items")).AssertRejected(advice);
        (await tool.ImportAsync(_prefix, """{"Store":{"Items":11}}""")).AssertRejected(advice);
        (await tool.RollBackAsync(_prefix, before)).AssertRejected(advice);
        (await tool.PutAsync($"{_prefix}Store/Name", "fourth")).AssertApplied("Instances with the label canary are testing");
        Assert.Equal((11, "fourth", 12, "fourth"), ((await app.SettleAsync()).Items, app.Store.Name, (await canary.SettleAsync()).Items, canary.Store.Name));
    }

    private async Task<ChangedApplication> StartAsync(HostShape shape, bool isLayered = false)
    {
        ChangedApplication app = new(group, shape, isLayered, _prefix);
        await app.StartAsync();
        return app;
    }
}
