using Coordinator.Client;
using Coordinator.Client.Rollouts;
using Coordinator.Client.Settings.Values;
using Coordinator.Configuration;
using Coordinator.Contracts;
using Coordinator.Contracts.Settings;

namespace Coordinator.Control;

/// <summary>
/// Makes "config put app/FeatureManagement/Search false" take effect if the application defines the flag in
/// feature_management, which has precedence.
/// </summary>
internal static class FeatureFlagSwitcher
{
    /// <summary>Writes the key that overrides the flag, if the key that was just written has no effect.</summary>
    /// <returns>A message for the user, or null if no flag was switched.</returns>
    public static async Task<string?> SwitchAsync(CoordinatorConfiguration store, string key, byte[] value, bool isOffline, CancellationToken cancelled)
    {
        if (SettingPath.PrefixBefore(key, FeatureFlagList.EarlierSection) is not { } prefix || SettingPath.Split(SettingPath.Of(key, prefix)) is not [_, var id]
            || !bool.TryParse(TextDecoder.Decode(value), out bool isOn))
        {
            return null;
        }
        try
        {
            while (await FeatureFlagInventory.ReadAsync(new ClientRolloutStore(store), prefix, isOffline, cancelled) is var flags && flags.Defines(id) is true)
            {
                if (await TryWriteAsync(store, flags, id, isOn, cancelled))
                    return $"the flag {id} is defined in feature_management, so it was turned {(isOn ? "on" : "off")} in {flags.KeyFor(id)} too.";
            }
            return null;
        }
        // The requested key has been written, and the server's warning names the key that works.
        catch (CoordinatorException e) when (e.Code is ErrorCode.PermissionDenied or ErrorCode.Unauthenticated or ErrorCode.InvalidRequest)
        {
            return null;
        }
    }

    private static async Task<bool> TryWriteAsync(CoordinatorConfiguration store, FeatureFlagInventory flags, string id, bool isOn, CancellationToken cancelled)
    {
        string path = flags.Stored.PathFor(id);
        List<Setting> settings = [new($"{path}:{FeatureFlagList.Id}", id), new($"{path}:enabled", isOn ? "true" : "false", IsJson: true)];
        // As in the earlier schema, true turns the feature on for all users.
        if (isOn)
            settings.Add(new Setting($"{path}:conditions:client_filters", "[]", IsJson: true));
        ImportPlan plan = ImportPlan.Create(flags.Prefix, settings, flags.Entries, deletesOthers: false);
        return plan.IsEmpty || (await store.Transaction()
            .If([.. plan.ToResult().Changes.Select(change => Check.ModifyRevision(change.Key).Is(change.Before?.ModifyRevision ?? 0))])
            .Then([.. plan.Batches().SelectMany(steps => steps)]).ExecuteAsync(cancelled)).Succeeded;
    }
}
