using System.Net;
using System.Text;
using System.Text.Json;
using Coordinator.Client;
using Coordinator.Configuration;
using Coordinator.Contracts;
using Coordinator.Settings.Flags;
using Coordinator.Tests.Client;
using Coordinator.Tests.Control;
using Coordinator.Tests.Server;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using static Coordinator.Tests.Integrations.Configuration.FlagApplication;
using ConfigEntry = Coordinator.Client.ConfigEntry;

namespace Coordinator.Tests.Integrations.Configuration;

/// <summary>Imports and switches flags that several configuration sources define.</summary>
[Trait("Category", "Slow")]
public sealed class FeatureFlagSwitchTests(InProcessGroupFixture group) : IClassFixture<InProcessGroupFixture>, IDisposable
{
    private const string Plain = """{"id":"Search","enabled":true}""";

    private static readonly string Conditional = $$"""{"FeatureManagement":{"Search":{"EnabledFor":[{{Targeting(10)}}]} } }""";

    private readonly FlagApplication _app = new(group);

    private CoordinatorConfiguration Stored => group.Client.Configuration;

    public void Dispose() => _app.Dispose();

    [Theory]
    [InlineData("json")]
    [InlineData("env")]
    [InlineData("azure")]
    public async Task Imported_conditions_replace_a_plain_true_of_an_earlier_source(string format)
    {
        await _app.StartAsync("""{"FeatureManagement":{"Search":true}}""");
        string file = format switch
        {
            "json" => Conditional,
            "env" => SettingsFile.Format(SettingsFile.Parse(Encoding.UTF8.GetBytes(Conditional)), SettingsFormat.Env),
            _ => $$"""{"items":[{"key":".appconfig.featureflag/Search","value":{{JsonSerializer.Serialize(Search(10, variants: false))}} }]}""",
        };

        Assert.Equal("", await _app.ImportAsync(_app.Prod, file));

        Assert.Equal(await EvaluateFileAsync(Conditional, "Search"), await _app.EvaluateAsync("Search"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_same_file_restores_the_conditions_of_a_flag_that_was_set_to_true(bool isRollout)
    {
        await _app.StartAsync("{}");
        await _app.ImportAsync(_app.Prod, Conditional);
        await Stored.PutAsync($"{_app.Prod}FeatureManagement/Search", "true");
        await UntilAsync(async () => (await _app.EvaluateAsync("Search")).Count == Users);

        if (isRollout)
            await Stored.RollOutAsync(_app.Prod, SettingsFile.Parse(Encoding.UTF8.GetBytes(Conditional)));
        else
            await _app.ImportAsync(_app.Prod, Conditional);

        FlagResults expected = await EvaluateFileAsync(Conditional, "Search");
        await UntilAsync(async () => await _app.EvaluateAsync("Search") == expected);
    }

    [Fact]
    public async Task An_import_of_another_stores_JSON_value_names_the_plain_true_that_wins()
    {
        await _app.StartAsync("""{"FeatureManagement":{"Search":true}}""");
        string value = Convert.ToBase64String(Encoding.UTF8.GetBytes($$"""{"Search":{"EnabledFor":[{{Targeting(10)}}]} }"""));

        string warnings = await _app.ImportAsync(_app.Prod, $$"""[{"key":"FeatureManagement","flags":0,"value":"{{value}}"}]""");

        Assert.Contains("appsettings.json wins", warnings, StringComparison.Ordinal);
        Assert.Equal(Users, (await _app.EvaluateAsync("Search")).Count);
    }

    [Fact]
    public async Task An_export_omits_the_empty_values_and_its_import_changes_nothing()
    {
        await _app.ImportAsync(_app.Prod, ListOf(Search(25), """{"id":"Cart","enabled":true}"""));
        await _app.ImportAsync(_app.Prod, Conditional.Replace("Search", "Beta", StringComparison.Ordinal));
        await _app.RunAsync("flag", "off", "Cart", "--prefix", _app.Prod);

        IReadOnlyList<Setting> exported = await Stored.ExportAsync(_app.Prod);

        Assert.Equal(["FeatureManagement:Beta:EnabledFor", "feature_management:feature_flags"], exported.Select(setting => setting.Path));
        Assert.Contains("""{"id":"Cart","enabled":true}""", SettingsFile.Format(exported, SettingsFormat.Json).Replace(" ", "", StringComparison.Ordinal)
            .ReplaceLineEndings(""), StringComparison.Ordinal);
        Assert.Empty((await Stored.ImportAsync(_app.Prod, exported, new() { DeleteOmittedKeys = true })).Changes);
    }

    [Fact]
    public async Task A_stored_partial_definition_keeps_its_meaning_until_it_is_imported()
    {
        await Stored.PutAsync($"{_app.Shared}feature_management/feature_flags/Search", Search(10));
        await Stored.PutAsync($"{_app.Prod}feature_management/feature_flags/Search", Plain);
        await _app.StartAsync("{}");
        Assert.Equal(await EvaluateFileAsync(ListOf(Search(10)), "Search"), await _app.EvaluateAsync("Search"));

        await _app.ImportAsync(_app.Prod, ListOf(Plain));

        Assert.Equal(await EvaluateFileAsync(ListOf(Plain), "Search"), await _app.EvaluateAsync("Search"));
    }

    [Fact]
    public async Task Every_writer_learns_that_a_later_prefix_wins()
    {
        await Stored.PutAsync($"{_app.Shared}feature_management/feature_flags/Search", Search(10));
        await Stored.PutAsync($"{_app.Prod}feature_management/feature_flags/Search", Plain);
        await _app.StartAsync("{}");
        await using HttpTestSilo silo = await group.ServeAsync();

        CoordctlResult put = await _app.RunAsync("config", "put", $"{_app.Shared}FeatureManagement/Search", "false");
        HttpReply http = await silo.SendAsync("PUT", $"/v1/config/{_app.Shared}feature_management/feature_flags/Search/enabled", "false");

        Assert.All([put.Error, http.Text], text => Assert.Contains($"{_app.Prod} wins", text, StringComparison.Ordinal));
        Assert.Equal(0, put.Code);
        Assert.NotEqual(0, (await _app.EvaluateAsync("Search")).Count);
    }

    [Theory]
    [InlineData("FeatureManagement/Search")]
    [InlineData("feature_management/feature_flags/search/enabled")]
    public async Task A_put_turns_a_flag_of_appsettings_off_and_back_to_its_definition(string key)
    {
        await _app.StartAsync(ListOf(Search(25)));

        await _app.RunAsync("config", "put", _app.Prod + key, "false");
        Assert.Equal(0, (await _app.EvaluateAsync("Search")).Count);

        await _app.RunAsync("config", "put", _app.Prod + key, "true");
        Assert.Equal(await EvaluateFileAsync(ListOf(Search(25)), "Search"), await _app.EvaluateAsync("Search"));
    }

    [Theory]
    [InlineData("FeatureManagement/Search")]
    [InlineData("feature_management/feature_flags/Search/enabled")]
    public async Task A_put_stores_no_override_that_outlasts_an_import(string key)
    {
        await _app.StartAsync(ListOf(Search(25)));
        await _app.RunAsync("config", "put", _app.Prod + key, "false");

        Assert.Equal("", await _app.ImportAsync(_app.Prod, ListOf(Search(60))));

        Assert.Equal(await EvaluateFileAsync(ListOf(Search(60)), "Search"), await _app.EvaluateAsync("Search"));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_plain_true_turns_a_flag_on_for_all_users_without_an_override(bool isEnabled)
    {
        await _app.StartAsync(ListOf(Search(25, isEnabled)));
        if (!isEnabled)
            await _app.RunAsync("config", "put", $"{_app.Prod}FeatureManagement/Search", "false");

        CoordctlResult put = await _app.RunAsync("config", "put", $"{_app.Prod}FeatureManagement/Search", "true");

        Assert.Equal(Users, (await _app.EvaluateAsync("Search")).Count);
        Assert.Matches("on for all users.*coordctl flag", put.Error);
        Assert.DoesNotContain((await Stored.SnapshotAsync(_app.Prod)).Entries, FeatureFlagOverride.IsStoredIn);
    }

    [Fact]
    public async Task A_put_switches_a_flag_for_an_instance_that_reports_only_IDs()
    {
        _app.WriteAppSettings(ListOf(Search(25, isEnabled: false)));
        ReportInstance earlier =
            new() { Instance = "old", Name = "old", Prefix = _app.Prod, NextMs = 60_000, ListsFeatureFlags = true, FeatureFlags = { "Search" } };
        await group.Client.Cluster.RequestAsync(new ClusterRequest { ReportInstance = earlier }, CancellationToken.None);
        await group.Client.Cluster.TransferLeadershipAsync();

        foreach ((string value, int users) in new[] { ("false", 0), ("true", Users), ("false", 0) })
        {
            CoordctlResult put = await _app.RunAsync("config", "put", $"{_app.Prod}FeatureManagement/Search", value, "--unchecked");

            Assert.Contains("is defined in feature_management, so it was turned", put.Error, StringComparison.Ordinal);
            using var settings = (ConfigurationRoot)await Task.Run(() => _app.AddSources(new ConfigurationBuilder()).Build());
            Assert.Equal(users, (await EvaluateAsync(settings, "Search")).Count);
            Assert.DoesNotContain((await Stored.SnapshotAsync(_app.Prod)).Entries, FeatureFlagOverride.IsStoredIn);
        }
    }

    [Theory]
    [InlineData("FeatureManagement/Search")]
    [InlineData("feature_management/feature_flags/Search/enabled")]
    public async Task A_put_keeps_a_definition_that_was_edited_into_a_placeholder(string key)
    {
        string definitionKey = $"{_app.Prod}feature_management/feature_flags/Search";
        await _app.StartAsync(ListOf(Search(25, variants: false)));
        await _app.RunAsync("config", "put", _app.Prod + key, "false");

        // The console saves an edited value with its previous content type.
        ConfigEntry? placeholder = await Stored.GetAsync(definitionKey);
        Assert.NotNull(placeholder);
        await Stored.PutAsync(definitionKey, Search(60, isEnabled: false), new PutOptions { ContentType = placeholder.ContentType });

        await _app.RunAsync("config", "put", _app.Prod + key, "true");

        ConfigEntry? definition = await Stored.GetAsync(definitionKey);
        Assert.NotNull(definition);
        Assert.Contains("default_when_disabled", definition.GetString(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_enabled_key_restores_the_filter_that_a_plain_false_has_hidden()
    {
        await _app.StartAsync(ListOf(Search(25)));
        await _app.RunAsync("config", "put", $"{_app.Prod}FeatureManagement/Search", "false");

        await _app.RunAsync("config", "put", $"{_app.Prod}feature_management/feature_flags/Search/enabled", "true");

        Assert.Equal(await EvaluateFileAsync(ListOf(Search(25)), "Search"), await _app.EvaluateAsync("Search"));
    }

    [Fact]
    public async Task Removing_the_enabled_key_returns_a_flag_to_its_definition()
    {
        string key = $"{_app.Prod}feature_management/feature_flags/Search/enabled";
        await _app.StartAsync(ListOf(Search(25)));
        await _app.RunAsync("config", "put", key, "false");

        CoordctlResult removed = await _app.RunAsync("config", "rm", key);

        Assert.Empty((await Stored.SnapshotAsync(_app.Prod)).Entries);
        Assert.Equal("", removed.Warnings);
    }

    [Theory]
    [InlineData("DELETE", null)]
    [InlineData("PUT", "true")]
    public async Task HTTP_names_the_placeholder_that_hides_a_definition_and_deleting_it_restores_the_flag(string method, string? value)
    {
        string placeholder = $"{_app.Prod}feature_management/feature_flags/Search";
        await _app.StartAsync(ListOf(Search(25)));
        await _app.RunAsync("config", "put", $"{placeholder}/enabled", "false");
        await using HttpTestSilo silo = await group.ServeAsync();

        HttpReply reply = await silo.SendAsync(method, $"/v1/config/{placeholder}/enabled", value);
        Assert.Contains($"The placeholder {placeholder} hides", reply.Text, StringComparison.Ordinal);

        await Stored.DeleteAsync(placeholder);
        FlagResults expected = await EvaluateFileAsync(ListOf(Search(25)), "Search");
        await UntilAsync(async () => await _app.EvaluateAsync("Search") == expected);
    }

    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    public async Task A_flag_turns_on_with_the_filter_that_a_plain_false_has_hidden(bool isInList, bool isStored)
    {
        string file = isInList ? ListOf(Search(10)) : Conditional;
        await _app.StartAsync(isStored ? "{}" : file);
        if (isStored)
            await _app.ImportAsync(_app.Prod, file);
        await _app.RunAsync("config", "put", $"{_app.Prod}FeatureManagement/Search", "false");

        Assert.Equal(0, (await _app.RunAsync("flag", "on", "Search", "--prefix", _app.Prod)).Code);

        Assert.Equal(await EvaluateFileAsync(file, "Search"), await _app.EvaluateAsync("Search"));
    }

    [Fact]
    public async Task An_import_warns_that_the_override_of_an_earlier_prefix_wins()
    {
        await _app.StartAsync(ListOf(Search(25)));
        await _app.RunAsync("flag", "off", "Search", "--prefix", _app.Shared);

        string warnings = await _app.ImportAsync(_app.Prod, ListOf(Plain));

        Assert.Contains($"override in {_app.Shared} wins", warnings, StringComparison.Ordinal);
        Assert.Equal(0, (await _app.EvaluateAsync("Search")).Count);
    }

    [Fact]
    public async Task A_source_that_cannot_be_read_is_logged_once()
    {
        RecordedLog log = new();
        UnreadableSource source = new();
        await _app.StartAsync(ListOf(Search(25)), builder =>
        {
            builder.Configuration.Sources.Insert(0, source);
            builder.Services.AddSingleton<ILoggerFactory>(log);
        });
        await _app.RunAsync("flag", "off", "Search", "--prefix", _app.Prod);

        source.IsBroken = true;
        foreach (string value in new[] { "1", "2", "3" })
        {
            await Stored.PutAsync($"{_app.Prod}Size", value);
            await UntilAsync(() => Task.FromResult(_app.Configuration["Size"] == value));
        }

        // Each of the two prefixes has its own provider.
        Assert.InRange(log.Lines.Count(line => line.Id == 4346), 1, 2);
    }

    [Fact]
    public async Task An_override_follows_its_flag_when_appsettings_changes()
    {
        await _app.StartAsync(ListOf(Search(25, isEnabled: false)));
        Assert.Equal(0, (await _app.RunAsync("flag", "on", "search", "--prefix", _app.Prod)).Code);

        _app.WriteAppSettings(ListOf("""{"id":"Cart","enabled":false}""", Search(60, isEnabled: false)));
        _app.Configuration.Reload();

        FlagResults expected = await EvaluateFileAsync(ListOf(Search(60)), "Search");
        using var withoutHost = (ConfigurationRoot)await Task.Run(() => _app.AddSources(new ConfigurationBuilder()).Build());
        Assert.Equal(expected, await _app.EvaluateAsync("Search"));
        Assert.Equal(expected, await EvaluateAsync(withoutHost, "Search"));
        Assert.Equal(expected, await EvaluateAsync(withoutHost, "Search", mergesById: true));
        Assert.Equal(0, (await _app.EvaluateAsync("Cart")).Count);
    }

    [Fact]
    public async Task A_flag_stays_off_after_an_import_until_it_is_reset()
    {
        await _app.StartAsync(ListOf(Search(25)));
        await _app.RunAsync("flag", "off", "Search", "--prefix", _app.Prod);

        Assert.Contains("coordctl flag reset Search", await _app.ImportAsync(_app.Prod, ListOf(Plain), "--delete"), StringComparison.Ordinal);
        Assert.Equal(0, (await _app.EvaluateAsync("Search")).Count);
        Assert.Matches($"Search +off +the override in {_app.Prod} +1 +off", (await _app.RunAsync("flag", "list", "--prefix", _app.Prod)).Output);

        await _app.RunAsync("flag", "reset", "Search", "--prefix", _app.Prod);
        Assert.Equal(Users, (await _app.EvaluateAsync("Search")).Count);
        Assert.Single((await Stored.SnapshotAsync(_app.Prod)).Entries);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_switch_deletes_the_fallback_key_that_an_earlier_release_stored(bool isInList)
    {
        await _app.StartAsync(isInList ? ListOf(Search(25)) : Conditional);
        await _app.RunAsync("flag", "off", "Search", "--prefix", _app.Prod);
        ConfigEntry off = Assert.Single((await Stored.SnapshotAsync(_app.Prod)).Entries);
        (string key, byte[] value) = isInList
            ? ("feature_management/feature_flags/Search~off", off.Value.ToArray())
            : ("FeatureManagement:Search", "false"u8.ToArray());
        await Stored.PutAsync(_app.Prod + key, value, new() { ContentType = off.ContentType });

        await _app.RunAsync("flag", "reset", "Search", "--prefix", _app.Prod);

        Assert.Empty((await Stored.SnapshotAsync(_app.Prod)).Entries);
    }

    [Fact]
    public async Task Without_instances_a_switch_is_unverified_and_applies_at_the_next_start()
    {
        CoordctlResult off = await _app.RunAsync("flag", "off", "Search", "--prefix", _app.Prod);
        await _app.StartAsync(ListOf(Search(25)));

        Assert.Contains("unverified", off.Error, StringComparison.Ordinal);
        Assert.Equal(await EvaluateFileAsync(ListOf(Search(25, isEnabled: false)), "Search"), await _app.EvaluateAsync("Search"));
    }

    [Fact]
    public async Task HTTP_switches_a_flag_and_rejects_a_mistyped_ID()
    {
        await _app.StartAsync(ListOf(Search(25)));
        await using HttpTestSilo silo = await group.ServeAsync();

        HttpReply mistyped = await silo.SendAsync("POST", "/v1/flags/switch", $$"""{"prefix":"{{_app.Prod}}","id":"Serach","state":"off"}""");
        Assert.Equal(HttpStatusCode.NotFound, mistyped.Status);
        Assert.StartsWith("No instance", mistyped.Json.GetProperty("detail").GetString(), StringComparison.Ordinal);
        Assert.Empty((await Stored.SnapshotAsync(_app.Prod)).Entries);

        HttpReply off = await silo.SendAsync("POST", "/v1/flags/switch", $$"""{"prefix":"{{_app.Prod}}","id":"Search","state":"off"}""");
        Assert.True(off.Json.GetProperty("verified").GetBoolean(), off.Text);
        Assert.Equal(0, (await _app.EvaluateAsync("Search")).Count);
        Assert.Equal("off", (await silo.SendAsync("GET", $"/v1/flags?prefix={_app.Prod}")).Json.GetProperty("flags")[0].GetProperty("override").GetString());
    }

    [Fact]
    public void An_instance_without_a_current_report_is_never_verified()
    {
        FeatureFlagReport off = new() { Revision = 7, States = { new FeatureFlagState { Id = "A", Status = FeatureFlagStatus.Off } } };
        InstanceReports reports = new()
        {
            Summaries =
            {
                Of("current", off), Of("behind", new(off) { Revision = 6 }), Of("earlier", null), Of("full", new() { Revision = 7, Incomplete = true }),
            },
        };

        FeatureFlagSwitchResult result = FeatureFlagSwitchResult.Of("app/", "A", isOn: false, revision: 7, reports);

        Assert.Equal((false, "A is off in 1 instance (current)."), (result.IsVerified, result.Summary));
        Assert.Contains("3 instances (behind, earlier, full)", result.Unverified, StringComparison.Ordinal);

        static InstanceSummary Of(string name, FeatureFlagReport? flags) => new() { Count = 1, Names = { name }, Prefix = "app/", Flags = flags };
    }

    private static string Search(int percentage, bool isEnabled = true, bool variants = true) =>
        $$"""{"id":"Search","enabled":{{(isEnabled ? "true" : "false")}},"conditions":{"client_filters":[{{Targeting(percentage)}}]}"""
        + (variants ? ""","variants":[{"name":"Old","configuration_value":"o"}],"allocation":{"default_when_disabled":"Old"}}""" : "}");

    private sealed class UnreadableSource : ConfigurationProvider, IConfigurationSource
    {
        public bool IsBroken { get; set; }

        public IConfigurationProvider Build(IConfigurationBuilder builder) => this;

        public override IEnumerable<string> GetChildKeys(IEnumerable<string> earlierKeys, string? parentPath) =>
            IsBroken && parentPath == "FeatureManagement" ? throw new NotSupportedException() : earlierKeys;
    }
}
