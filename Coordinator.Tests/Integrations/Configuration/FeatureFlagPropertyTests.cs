using System.Text;
using System.Text.Json.Nodes;
using Coordinator.Configuration;
using Coordinator.Tests.Control;

namespace Coordinator.Tests.Integrations.Configuration;

/// <summary>
/// Generates flags in both schemas, in appsettings.json and two prefixes, and then imports, puts and switches them.
/// After each step, Microsoft.FeatureManagement evaluates what coordctl reported, or coordctl has named the winner.
/// </summary>
[Trait("Category", "Slow")]
public sealed class FeatureFlagPropertyTests(InProcessGroupFixture group) : IClassFixture<InProcessGroupFixture>
{
    private static readonly string[] Ids = ["Search", "Beta"];

    [Fact]
    public void A_flag_does_what_the_tool_reports() => TestSeeds.Run(1, 4, seed => RunAsync(seed).GetAwaiter().GetResult());

    [Fact]
    [Trait("Category", "Long")]
    [Trait("Category", "Extended")]
    public void A_flag_does_what_the_tool_reports_with_many_seeds() => TestSeeds.Run(100, 40, seed => RunAsync(seed).GetAwaiter().GetResult());

    /// <summary>This seed reads the report of one prefix after a switch under the other prefix.</summary>
    [Fact]
    public Task A_switch_updates_the_reports_of_all_prefixes() => RunAsync(seed: 8140120);

    [Fact]
    public Task A_switch_works_for_any_layers_of_configuration() => TestSeeds.RunAsync(8, 8, SwitchInLayersAsync);

    [Fact]
    [Trait("Category", "Long")]
    [Trait("Category", "Extended")]
    public Task A_switch_works_for_any_layers_of_configuration_with_many_seeds() => TestSeeds.RunAsync(100, 80, SwitchInLayersAsync);

    /// <summary>The judge of "flag on" is a second application, in which all definitions are enabled.</summary>
    private async Task SwitchInLayersAsync(int seed)
    {
        Random random = new(seed);
        (FlagShape shape, bool areFilesLast) = ((FlagShape)(seed % 4), random.Next(2) == 0);
        Definition[][] layers = [.. Enumerable.Range(0, 4).Select(layer => GenerateLayer(random, isComplete: layer == 0, shape))];
        string transcript = $"{shape} {areFilesLast}\n{string.Join('\n', layers.Select(Definition.FileOf))}";
        using FlagApplication application = await StartAsync(shape, areFilesLast, layers);
        using FlagApplication enabled = await StartAsync(
            shape, areFilesLast, [.. layers.Select(flags => flags.Select(flag => flag.IsInList ? flag with { IsEnabled = true } : flag).ToArray())]);

        foreach (string id in await application.Features.GetFeatureNamesAsync().Distinct().ToListAsync())
        {
            FlagResults defined = await application.EvaluateAsync(id), whenEnabled = await enabled.EvaluateAsync(id);
            string prefix = random.Next(2) == 0 ? application.Shared : application.Prod;

            Assert.True((await SwitchAsync("off")).Count == 0, transcript);
            FlagResults on = await SwitchAsync("on");
            Assert.True(whenEnabled.Count > 0 ? on == whenEnabled : on.Count > 0, transcript);
            Assert.True(await SwitchAsync("reset") == defined, transcript);

            async Task<FlagResults> SwitchAsync(string action)
            {
                CoordctlResult result = await application.RunAsync("flag", action, id, "--prefix", prefix, "--json");
                FlagResults actual = await application.EvaluateAsync(id);
                transcript += $"\nflag {action} {id} {prefix} => {result}";
                Assert.True(result.Code == 0 && $"{JsonNode.Parse(result.Output)!["states"]![0]!["state"]}" == actual.State, transcript);
                return actual;
            }
        }
    }

    private static Definition[] GenerateLayer(Random random, bool isComplete, FlagShape shape)
    {
        Definition[] flags =
        [
            .. Ids.Where(_ => isComplete || random.Next(2) == 0)
                .Select(id => Definition.Generate(random, id, isInList: shape != FlagShape.EarlierSection && random.Next(4) > 0)),
        ];
        random.Shuffle(flags);
        return flags;
    }

    /// <param name="layers">The flags of the two files and the two prefixes.</param>
    private async Task<FlagApplication> StartAsync(FlagShape shape, bool areFilesLast, Definition[][] layers)
    {
        FlagApplication application = new(group) { Shape = shape, AreFilesLast = areFilesLast, SecondFile = FileOf(layers[1]) };
        await group.Client.Configuration.ImportAsync(application.Shared, SettingsFile.Parse(Encoding.UTF8.GetBytes(FileOf(layers[2]))));
        await group.Client.Configuration.ImportAsync(application.Prod, SettingsFile.Parse(Encoding.UTF8.GetBytes(FileOf(layers[3]))));
        await application.StartAsync(FileOf(layers[0]));
        return application;

        string FileOf(Definition[] flags) =>
            shape == FlagShape.OtherSection && flags.Length > 0 ? $$"""{"Features":{{Definition.FileOf(flags)}} }""" : Definition.FileOf(flags);
    }

    private Task RunAsync(int seed) => Task.Run(async () =>
    {
        using FlagApplication application = new(group);
        await new Scenario(application, new Random(seed)).RunAsync(steps: 20);
    });

    /// <param name="Percentages">The share of the users that each filter selects.</param>
    /// <param name="Variants">0 for none, 1 for defaults only, and 2 for percentiles too.</param>
    private sealed record Definition(string Id, bool IsInList, bool IsEnabled, int[] Percentages, bool RequiresAll, int Variants)
    {
        public static Definition Generate(Random random, string id) => Generate(random, id, isInList: random.Next(3) == 0);

        public static Definition Generate(Random random, string id, bool isInList)
        {
            bool isEnabled = random.Next(3) > 0;
            int[] percentages = [.. Enumerable.Range(0, isInList || isEnabled ? random.Next(3) : 0).Select(_ => random.Next(20, 70))];
            return new Definition(id, isInList, isEnabled, percentages, percentages.Length > 1 && random.Next(2) == 0, isInList ? random.Next(3) : 0);
        }

        public static string FileOf(params Definition[] flags)
        {
            JsonObject file = [];
            if (flags.Where(flag => flag.IsInList).Select(flag => flag.ToListItem()).ToArray() is { Length: > 0 } items)
                file["feature_management"] = new JsonObject { ["feature_flags"] = new JsonArray(items) };
            foreach (Definition flag in flags.Where(flag => !flag.IsInList))
                (file["FeatureManagement"] ??= new JsonObject())[flag.Id] = flag.ToEarlierSchema();
            return file.ToJsonString();
        }

        public Task<FlagResults> EvaluateAsync() => FlagApplication.EvaluateFileAsync(FileOf(this), Id);

        private JsonArray Filters() => new([.. Percentages.Select(percentage => JsonNode.Parse(FlagApplication.Targeting(percentage)))]);

        private JsonNode ToListItem()
        {
            JsonNode flag = new JsonObject { ["id"] = Id, ["enabled"] = IsEnabled };
            if (Percentages.Length > 0)
                flag["conditions"] = new JsonObject { ["client_filters"] = Filters() };
            if (RequiresAll)
                flag["conditions"]!["requirement_type"] = "All";
            if (Variants > 0)
                flag["variants"] = JsonNode.Parse("""[{"name":"Small","configuration_value":"s"},{"name":"Big","configuration_value":"b"}]""");
            if (Variants == 1)
                flag["allocation"] = JsonNode.Parse("""{"default_when_enabled":"Big","default_when_disabled":"Small"}""");
            if (Variants == 2)
                flag["allocation"] = JsonNode.Parse("""{"seed":"x","percentile":[{"variant":"Small","from":0,"to":40}]}""");
            return flag;
        }

        private JsonNode ToEarlierSchema()
        {
            if (!IsEnabled || Percentages.Length == 0)
                return JsonValue.Create(IsEnabled);

            JsonObject flag = new() { ["EnabledFor"] = Filters() };
            if (RequiresAll)
                flag["RequirementType"] = "All";
            return flag;
        }
    }

    private sealed class Scenario(FlagApplication application, Random random)
    {
        private readonly string[] _sources = ["appsettings.json", application.Shared, application.Prod];
        private readonly Dictionary<(string Source, string Id, bool IsInList), Definition> _definitions = [];
        private readonly HashSet<(string Source, string Id)> _overrides = [];
        private readonly List<string> _steps = [];

        private string Transcript => string.Join('\n', _steps);

        public async Task RunAsync(int steps)
        {
            Definition[] initial = [.. Ids.Where(_ => random.Next(5) > 0).Select(id => Definition.Generate(random, id))];
            random.Shuffle(initial);
            Array.ForEach(initial, flag => _definitions[(_sources[0], flag.Id, flag.IsInList)] = flag);
            _steps.Add(Definition.FileOf(initial));
            await application.StartAsync(Definition.FileOf(initial));

            for (int step = 0; step < steps; step++)
            {
                (string prefix, string id, string other) = (_sources[random.Next(1, 3)], Ids[step % 3 / 2], Ids[1 - (step % 3 / 2)]);
                FlagResults untouched = await application.EvaluateAsync(other);
                await (random.Next(8) switch
                {
                    0 or 1 => SwitchAsync("off", prefix, id),
                    2 => SwitchAsync("on", prefix, id),
                    3 => SwitchAsync("reset", prefix, id),
                    4 => PutAsync(prefix, id, isOn: random.Next(2) == 0),
                    _ => ImportAsync(prefix, Definition.Generate(random, id)),
                });
                Assert.True(untouched == await application.EvaluateAsync(other), Transcript);
            }
        }

        private async Task ImportAsync(string prefix, Definition flag)
        {
            string warnings = await application.ImportAsync(prefix, Definition.FileOf(flag));
            _definitions[(prefix, flag.Id, flag.IsInList)] = flag;
            _steps.Add($"import {prefix} {Definition.FileOf(flag)} => {warnings}");

            if (await flag.EvaluateAsync() == await application.EvaluateAsync(flag.Id))
            {
                bool couldLose = !ReferenceEquals(InEffect(flag.Id), flag) || _overrides.Any(one => one.Id == flag.Id);
                Assert.True(couldLose || warnings.Length == 0, Transcript);
                return;
            }
            IEnumerable<string> winners = _overrides.Where(one => one.Id == flag.Id).Select(one => $"the override in {one.Source}")
                .Concat(ReferenceEquals(InEffect(flag.Id), flag) ? [] : [SourceInEffect(flag.Id)!]);
            Assert.True(winners.Any(winner => warnings.Contains($"{winner} wins", StringComparison.Ordinal)), Transcript);
        }

        /// <summary>Switches a flag as scripts do, and checks that later imports replace the result.</summary>
        private async Task PutAsync(string prefix, string id, bool isOn)
        {
            CoordctlResult result = await application.RunAsync("config", "put", $"{prefix}FeatureManagement/{id}", isOn ? "true" : "false");
            _steps.Add($"put {prefix} {id} {isOn} => {result}");
            bool isAsRequested = (await application.EvaluateAsync(id)).Count > 0 == isOn;
            Assert.True(result.Code == 0 && (isAsRequested || result.Error.Contains(" wins", StringComparison.Ordinal)), Transcript);

            if (InEffect(id) is { IsInList: true })
                await ImportAsync(prefix, Definition.Generate(random, id, isInList: true));
            await ImportAsync(prefix, Definition.Generate(random, id, isInList: false));
        }

        private async Task SwitchAsync(string action, string prefix, string id)
        {
            CoordctlResult result = await application.RunAsync("flag", action, id, "--prefix", prefix, "--json");
            _steps.Add($"flag {action} {id} {prefix} => {result}");
            FlagResults actual = await application.EvaluateAsync(id);
            if (InEffect(id) is not { } definition)
            {
                Assert.True(result.Code == 1 && result.Error.Contains("nothing was changed", StringComparison.Ordinal), Transcript);
                return;
            }

            if (action == "reset")
                _overrides.Remove((prefix, id));
            else
                _overrides.Add((prefix, id));

            JsonNode output = JsonNode.Parse(result.Output)!;
            string state = actual.State;
            Assert.True($"{output["states"]![0]!["state"]}" == state && (bool)output["verified"]! == (result.Code == 0), Transcript);

            bool isAsRequested = action == "reset" || action == "off" == (state == "off");
            if (!isAsRequested)
            {
                bool namesProd = result.Error.Contains($"{application.Prod} wins", StringComparison.Ordinal);
                Assert.True(result.Code == 1 && prefix == application.Shared && namesProd, Transcript);
                return;
            }

            // Whatever has happened before, the flag has the filters and variants of its definition.
            bool isOn = _overrides.Any(one => one.Id == id) ? state != "off" : definition.IsEnabled;
            Definition expected = isOn && definition is { IsInList: false, IsEnabled: false } ? HiddenByFalse(id) ?? definition : definition;
            Assert.True(result.Code == 0 && actual == await (expected with { IsEnabled = isOn }).EvaluateAsync(), Transcript);
        }

        private Definition? HiddenByFalse(string id) =>
            _sources.Select(source => _definitions.GetValueOrDefault((source, id, false))).LastOrDefault(flag => flag is { IsEnabled: true });

        private Definition? InEffect(string id) => SourceInEffect(id) is { } source
            ? _definitions.GetValueOrDefault((source, id, true)) ?? _definitions[(source, id, false)]
            : null;

        private string? SourceInEffect(string id) => _sources.LastOrDefault(source => _definitions.ContainsKey((source, id, true)))
            ?? _sources.LastOrDefault(source => _definitions.ContainsKey((source, id, false)));
    }
}
