using Coordinator.Client;
using Coordinator.Client.Rollouts;
using Coordinator.Contracts;
using Coordinator.Contracts.Settings;

namespace Coordinator.Control;

/// <summary>
/// Warns that a direct write does not reach the instances that use an active rollout of the same settings.
/// </summary>
internal static class ActiveRolloutWarningPrinter
{
    public static Task WarnOfKeyAsync(CoordinatorClient client, string key, CancellationToken cancelled) =>
        WarnAsync(client, key, other => other == key, cancelled);

    /// <summary>Warns of the rollouts that change a key in a folder, as "import" and "rollback" name it.</summary>
    public static Task WarnOfFolderAsync(CoordinatorClient client, string folder, CancellationToken cancelled)
    {
        string name = folder.Trim().TrimStart('/');
        string prefix = SettingPath.IsPrefix(name) ? name : name + "/";
        return WarnAsync(
            client, name.Contains('/') ? name : prefix, key => key == name || key.StartsWith(prefix, StringComparison.Ordinal), cancelled);
    }

    private static async Task WarnAsync(CoordinatorClient client, string prefix, Func<string, bool> isAffected, CancellationToken cancelled)
    {
        IReadOnlyList<StoredRollout> active;
        try
        {
            active = await new RolloutWorkflow(new ClientRolloutStore(client.Configuration), TimeProvider.System).ListActiveAsync(prefix, cancelled);
        }
        // The caller cannot see any rollouts here, or the keys cannot have one.
        catch (CoordinatorException e) when (e.Code is ErrorCode.PermissionDenied or ErrorCode.Unauthenticated or ErrorCode.SpansGroups)
        {
            return;
        }
        // The write has succeeded, so this failure must not change the exit code.
        catch (Exception e) when (e is CoordinatorException or TimeoutException or ArgumentException)
        {
            await Console.Error.WriteLineAsync(CommandOutputWriter.Printable($"coordctl: could not check for active rollouts. {e.Message}"));
            return;
        }
        foreach (StoredRollout rollout in active)
        {
            if (rollout.Keys.Where(isAffected).ToList() is not [var first, ..] keys)
                continue;
            await Console.Error.WriteLineAsync(CommandOutputWriter.Printable(
                $"coordctl: instances with the label {rollout.First} still use rollout {rollout.Id} for {first}"
                + $"{(keys.Count > 1 ? $" and {keys.Count - 1} more" : "")}. "
                + $"To give them the stored settings, run coordctl config drop {rollout.Prefix}"));
        }
    }
}
