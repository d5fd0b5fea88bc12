using Coordinator.Client;
using Coordinator.Client.Rollouts;
using Coordinator.Client.Settings.Flags;
using Coordinator.Client.Settings.Values;
using Coordinator.Configuration;
using Coordinator.Contracts;
using Coordinator.Contracts.Settings;

namespace Coordinator.Control;

/// <summary>Follows up a "config put" or "config import" of a feature flag with the reports of the instances.</summary>
/// <param name="isOffline">Whether it is known that no instance runs.</param>
internal sealed class FeatureFlagWriteVerifier(CoordinatorConfiguration configuration, bool isOffline)
{
    private readonly ClientRolloutStore _store = new(configuration);

    private FeatureFlagReportReader Reports => new(_store, configuration.Time, isOffline);

    /// <summary>
    /// Switches a flag after true or false was written to a key such as FeatureManagement/Search or
    /// feature_management/feature_flags/Search/enabled, if that key alone has no effect.
    /// </summary>
    /// <param name="warning">The server's warning about the write, or null.</param>
    /// <returns>A message for the user, or null if there is nothing to add.</returns>
    public async Task<string?> CompletePutAsync(string key, byte[] value, long revision, string? warning, CancellationToken cancelled)
    {
        if (FeatureFlagInventory.PrefixOf(key) is not { } prefix || SwitchIn(SettingPath.Of(key, prefix)) is not var (name, isInList)
            || !bool.TryParse(TextDecoder.Decode(value), out bool isOn))
        {
            return warning;
        }
        try
        {
            FeatureFlagInventory flags = await FeatureFlagInventory.ReadAsync(_store, prefix, isOffline, cancelled);
            string id = isInList ? flags.Stored.IdOf(name) ?? name : name;
            bool isIneffective = isInList ? flags.Stored.IdOf(name) is null : flags.Defines(id) is true;
            bool canEditDefinition = !isInList && flags.Stored.Find(id) is not null;
            if (flags.OverrideOf(id) is not null || (isIneffective && !canEditDefinition))
            {
                FeatureFlagSwitchResult switched =
                    await new FeatureFlagSwitcher(_store, configuration.Time, isOffline).SwitchAsync(prefix, id, isOn, isInList, cancelled);
                string command = $"coordctl flag {(isOn ? "on" : "off")} {id} --prefix {prefix}";
                return Describe($"{key} alone does not switch the flag, so the command also ran: {command}.", switched);
            }

            if (isIneffective)
                revision = await EditDefinitionAsync(flags, id, isOn, cancelled);
            FeatureFlagSwitchResult result =
                FeatureFlagSwitchResult.Of(prefix, id, isOn, revision, await Reports.WaitAsync(prefix, revision, [id], awaitsUnknown: false, cancelled));
            if (isIneffective)
                return Describe($"the flag {id} is defined in feature_management, so {flags.KeyFor(id)} was changed too.", result);
            return result.IsVerified ? null : result.Conflict ?? warning;
        }
        // The requested key has been written, so the command succeeds and explains why the flag might be unchanged.
        catch (CoordinatorException e) when (IsRejection(e))
        {
            return warning is null || e.Code == ErrorCode.KeyNotFound ? warning : $"{warning} {e.Message}";
        }
    }

    /// <summary>Returns a warning for each imported flag for which another source wins.</summary>
    /// <param name="revision">The revision of the import, or 0 if it changed nothing.</param>
    public async Task<IReadOnlyList<string>> FindWinnersAsync(string prefix, IReadOnlyList<Setting> settings, long revision, CancellationToken cancelled)
    {
        string[] paths = [.. settings.SelectMany(PathsInEarlierSection)];
        string[] earlier = [.. FeatureFlagPrecedence.ChildrenOf(FeatureFlagList.EarlierSection, paths)];
        string[] listed = [.. FeatureFlagConverter.IdsIn(settings)];
        if (earlier.Length + listed.Length == 0)
            return [];
        try
        {
            await Reports.WaitAsync(prefix, revision, [.. earlier.Concat(listed).Take(1)], awaitsUnknown: false, cancelled);
            FeatureFlagInventory flags = await FeatureFlagInventory.ReadAsync(_store, prefix, isOffline, cancelled);

            // An Azure export has most flags in both schemas, and the import stores the list only where it is needed.
            IEnumerable<string?> ofList = listed.Where(id => flags.Stored.Find(id) is not null)
                .Select(id => FeatureFlagPrecedence.FindWinner(flags, id, isInList: true));
            IEnumerable<string?> ofEarlier = earlier.Except(listed.Where(id => flags.Stored.Find(id) is not null), StringComparer.OrdinalIgnoreCase)
                .Select(id => FeatureFlagPrecedence.FindWinner(flags, id, isInList: false) ?? FeatureFlagPrecedence.FindEarlierTrue(flags, id));
            return [.. ofList.Concat(ofEarlier).OfType<string>()];
        }
        // The import has been applied, so a failed read must not become its result.
        catch (Exception e) when (e is CoordinatorException or TimeoutException)
        {
            return [$"The effect of the import on the feature flags could not be checked. {e.Message}"];
        }
    }

    private static IEnumerable<string> PathsInEarlierSection(Setting setting) => SettingPath.Of(setting.Path) switch
    {
        var path when !SettingPath.IsAtOrBelow(path, FeatureFlagList.EarlierSection) => [],
        var path when setting.IsJson => JsonFlattener.Flatten(path, setting.Value, out _).Keys,
        var path => [path],
    };

    private static (string Name, bool IsInList)? SwitchIn(string path) => SettingPath.Split(path) switch
    {
        [var section, var id] when Is(section, FeatureFlagList.EarlierSection) => (id, false),
        [var section, var list, var name, var field] when Is($"{section}:{list}", FeatureFlagList.Path) && Is(field, FeatureFlagList.Enabled)
            && FeatureFlagList.PositionOf(name) is null => (name, true),
        _ => null,
    };

    private static bool Is(string name, string expected) => name.Equals(expected, StringComparison.OrdinalIgnoreCase);

    private static bool IsRejection(CoordinatorException e) =>
        e.Code is ErrorCode.PermissionDenied or ErrorCode.Unauthenticated or ErrorCode.InvalidRequest or ErrorCode.KeyNotFound or ErrorCode.SpansGroups;

    private static string Describe(string action, FeatureFlagSwitchResult result) =>
        string.Join(' ', new[] { action, result.Conflict ?? result.Summary, result.Unverified }.Where(text => !string.IsNullOrEmpty(text)));

    /// <summary>Sets "enabled" in the stored definition of a flag, and keeps its other fields.</summary>
    /// <returns>The revision of the write, or 0 if the definition already had that value.</returns>
    private async Task<long> EditDefinitionAsync(FeatureFlagInventory flags, string id, bool isOn, CancellationToken cancelled)
    {
        while (true)
        {
            string path = flags.Stored.PathFor(id);
            Setting[] settings = [new($"{path}:{FeatureFlagList.Id}", flags.Stored.Ids.FirstOrDefault(known => Is(known, id)) ?? id),
                new($"{path}:{FeatureFlagList.Enabled}", isOn ? "true" : "false", IsJson: true)];
            ImportPlan plan = ImportPlan.Create(flags.Prefix, settings, flags.Entries, deletesOthers: false);
            if (plan.IsEmpty)
                return 0;

            Check[] unchanged = [.. plan.ToResult().Changes.Select(change => Check.ModifyRevision(change.Key).Is(change.Before?.ModifyRevision ?? 0))];
            if (await _store.ExecuteAsync(unchanged, [.. plan.Batches().SelectMany(steps => steps)], cancelled) is { } revision)
                return revision;
            flags = await FeatureFlagInventory.ReadAsync(_store, flags.Prefix, isOffline, cancelled);
        }
    }
}
