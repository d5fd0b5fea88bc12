using System.Text;
using Coordinator.Client;
using Coordinator.Configuration;
using Coordinator.Tests.Server;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.FeatureManagement;
using static Coordinator.Tests.Integrations.Configuration.FlagApplication;

namespace Coordinator.Tests.Integrations.Configuration;

/// <summary>
/// Tests that instances reject the flags whose checks would throw, and report correct flags as validated.
/// </summary>
[Trait("Category", "Slow")]
public sealed class FeatureFlagValidationTests(InProcessGroupFixture group) : IClassFixture<InProcessGroupFixture>, IDisposable
{
    private readonly FlagApplication _app = new(group);

    public void Dispose() => _app.Dispose();

    [Fact]
    public async Task A_flag_whose_check_would_throw_is_rejected_with_the_name_of_the_field()
    {
        (string File, string Field)[] mistakes =
        [
            (WithFilter(Targeting("\"20%\"")), "DefaultRolloutPercentage"),
            (WithFilter(Targeting(110)), "DefaultRolloutPercentage"),
            (WithFilter("""{"name":"Microsoft.Targetting"}"""), "client_filters:0:name"),
            (WithFilter("""{"name":"Microsoft.Targeting"}"""), "Audience"),
            (WithFilter("""{"name":"Percentage","parameters":{"Value":"20%"}}"""), "Value"),
            (ListOf("""{"id":"Search","enabled":"off"}"""), "enabled"),
            (ListOf("""{"id":"Search","enabled":0}"""), "enabled"),
            ($$"""{"FeatureManagement":{"Search":{"EnabledFor":[{{Targeting(-1)}}]} } }""", "DefaultRolloutPercentage"),
        ];
        await _app.StartAsync("{}");

        foreach ((string file, string field) in mistakes)
        {
            await Assert.ThrowsAnyAsync<Exception>(() => EvaluateFileAsync(file, "Search"));
            ReleaseRefusedException rejection = await Assert.ThrowsAsync<ReleaseRefusedException>(() => RollOutAsync(file));
            Assert.Matches($"Feature flag Search: [\\w:]*{field} must be", rejection.Message);
        }
        Assert.Empty((await group.Client.Configuration.SnapshotAsync(_app.Prod)).Entries);
    }

    [Theory]
    [InlineData("""{"FeatureManagement":{"Beta":"off"}}""")]
    [InlineData("""{"FeatureManagement":{"Beta":1}}""")]
    [InlineData("""{"FeatureManagement":{"Beta":{"EnabledFor":"on"}}}""")]
    public async Task A_mistyped_switch_in_the_earlier_schema_is_rejected(string file)
    {
        await _app.StartAsync("{}");

        ReleaseRefusedException rejection = await Assert.ThrowsAsync<ReleaseRefusedException>(() => RollOutAsync(file));

        Assert.Matches("Feature flag Beta: .* must be true or false", rejection.Message);
    }

    [Fact]
    public async Task A_host_that_does_not_expose_its_options_still_validates_flags()
    {
        _app.WriteAppSettings("{}");
        using IHost host = await Task.Run(() => new HostBuilder().ConfigureAppConfiguration(sources => _app.AddSources(sources)).Build());
        await UntilAsync(async () => !(await _app.RunAsync("flag", "list", "--prefix", _app.Prod)).Error.Contains("unverified", StringComparison.Ordinal));

        ReleaseRefusedException rejection = await Assert.ThrowsAsync<ReleaseRefusedException>(() => RollOutAsync(WithFilter(Targeting(110))));

        Assert.Contains("DefaultRolloutPercentage must be", rejection.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_host_whose_filters_are_unknown_rejects_only_misspelled_built_in_filters(bool hidesRegistrations)
    {
        _app.WriteAppSettings("{}");
        using IHost? host = hidesRegistrations
            ? await Task.Run(() => new HostBuilder().ConfigureAppConfiguration(sources => _app.AddSources(sources)).Build())
            : null;
        if (!hidesRegistrations)
            await _app.StartAsync("{}", builder => builder.Services.AddSingleton<IFeatureFilterMetadata>(_ => new OwnFilter()));
        await UntilAsync(async () => !(await _app.RunAsync("flag", "list", "--prefix", _app.Prod)).Error.Contains("unverified", StringComparison.Ordinal));

        foreach (string name in new[] { "Microsoft.Targetting", "microsoft.precentage", "Microsoft.TimeWindo", "Microsoft.TimeWindows" })
            Assert.Contains("name must be", await RejectionOfAsync(name), StringComparison.Ordinal);
        foreach (string name in new[] { "Microsoft.Own", "Microsoft.TargetingV2" })
            Assert.DoesNotContain("name must be", await RejectionOfAsync(name), StringComparison.Ordinal);

        async Task<string> RejectionOfAsync(string filter) =>
            (await Record.ExceptionAsync(() => RollOutAsync(WithFilter($$"""{"name":"{{filter}}"}"""))))?.Message ?? "";
    }

    [Fact]
    public async Task Correct_flags_are_validated_and_a_mistyped_field_is_unread()
    {
        await _app.StartAsync("{}", builder => builder.Services.AddFeatureManagement().AddFeatureFilter<OwnFilter>());

        ReleaseCheck inList = await RollOutAsync(WithFilter(Targeting(20.5)));
        ReleaseCheck earlier = await RollOutAsync($$"""{"FeatureManagement":{"A":true,"B":{"EnabledFor":[{{Targeting(5)}}]} } }""");
        ReleaseCheck custom = await RollOutAsync(WithFilter("""{"name":"Microsoft.Own"}"""));
        ReleaseCheck mistyped = await RollOutAsync(ListOf("""{"id":"Other","enabeld":true}"""));

        await Assert.ThrowsAsync<ReleaseRefusedException>(() => RollOutAsync(WithFilter("""{"name":"Microsoft.Unregistered"}""")));
        Assert.Equal((1, 3), (inList.ValidatedKeys.Count, earlier.ValidatedKeys.Count));
        Assert.Single(custom.UnvalidatedKeys);
        Assert.Single(mistyped.UnreadKeys);
    }

    [Fact]
    public async Task A_checked_prefix_rejects_a_mistyped_switch_and_lets_an_invalid_flag_be_turned_off()
    {
        await group.Client.Configuration.ImportAsync(_app.Prod, SettingsFile.Parse(Encoding.UTF8.GetBytes(WithFilter(Targeting(110)))));
        await _app.StartAsync("{}");
        await using HttpTestSilo silo = await group.ServeAsync(options => options.CheckedPrefixes = [_app.Prod]);
        Assert.Contains("invalid", (await _app.RunAsync("flag", "list", "--prefix", _app.Prod)).Output, StringComparison.Ordinal);

        HttpReply put = await silo.SendAsync("PUT", $"/v1/config/{_app.Prod}feature_management/feature_flags/Search/enabled", "0");
        HttpReply off = await silo.SendAsync("POST", "/v1/flags/switch", $$"""{"prefix":"{{_app.Prod}}","id":"Search"}""");

        Assert.Equal("ReleaseRefused", put.Code);
        Assert.Contains("enabled must be true or false", put.Text, StringComparison.Ordinal);
        Assert.Contains("\"verified\":true", off.Text, StringComparison.Ordinal);
        Assert.Equal(0, (await _app.EvaluateAsync("Search")).Count);
    }

    [Fact]
    public async Task A_flag_under_a_checked_prefix_turns_off_while_an_instance_is_unresponsive()
    {
        await group.Client.Configuration.ImportAsync(_app.Prod, SettingsFile.Parse(Encoding.UTF8.GetBytes(WithFilter(Targeting(100)))));
        await _app.StartAsync("{}");
        await using HttpTestSilo silo = await group.ServeAsync(options => options.CheckedPrefixes = [_app.Prod]);
        Coordinator.Contracts.ReportInstance paused = new() { Instance = "paused", Name = "paused", Prefix = _app.Prod, NextMs = 60_000, JoinsDrafts = true };
        await group.Client.Cluster.RequestAsync(new Coordinator.Contracts.ClusterRequest { ReportInstance = paused }, CancellationToken.None);

        HttpReply put = await silo.SendAsync("PUT", $"/v1/config/{_app.Prod}Size", "1");
        HttpReply off = await silo.SendAsync("POST", "/v1/flags/switch", $$"""{"prefix":"{{_app.Prod}}","id":"Search"}""");

        Assert.Equal("ReleaseNotChecked", put.Code);
        Assert.DoesNotContain(put.Code!, put.Json.GetProperty("detail").GetString(), StringComparison.Ordinal);
        Assert.Contains("\"verified\":false", off.Text, StringComparison.Ordinal);
        await UntilAsync(async () => (await _app.EvaluateAsync("Search")).Count == 0);
    }

    private static string WithFilter(string filter) => ListOf($$"""{"id":"Search","enabled":true,"conditions":{"client_filters":[{{filter}}]} }""");

    private async Task<ReleaseCheck> RollOutAsync(string file) =>
        (await group.Client.Configuration.RollOutAsync(_app.Prod, SettingsFile.Parse(Encoding.UTF8.GetBytes(file)))).Check!;

    [FilterAlias("Microsoft.Own")]
    private sealed class OwnFilter : IFeatureFilter
    {
        public Task<bool> EvaluateAsync(FeatureFilterEvaluationContext context) => Task.FromResult(true);
    }
}
