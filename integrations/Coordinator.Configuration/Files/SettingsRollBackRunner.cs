using Coordinator.Client;
using Coordinator.Configuration.Provider;

namespace Coordinator.Configuration;

/// <summary>Rolls settings back to an earlier revision.</summary>
internal static class SettingsRollBackRunner
{
    /// <summary>
    /// Rolls back the settings under a prefix, so that applications see the same settings as at an earlier revision.
    /// </summary>
    /// <remarks>
    /// If two keys map to one setting, such as "app/Currency" and "app/currency", the key that was written last takes
    /// precedence. The same rule applies to a feature flag's on/off value and its conditions.
    /// <see cref="CoordinatorConfiguration.RollBackAsync"/> writes both keys in the same revision, which loses their
    /// order. This method calls it and then rewrites the key that took precedence at the earlier revision.
    /// </remarks>
    /// <param name="configuration">The client's configuration API.</param>
    /// <param name="prefix">
    /// The key prefix, as in <see cref="CoordinatorConfigurationBuilderExtensions.AddCoordinator"/>.
    /// </param>
    /// <param name="revision">The revision to restore.</param>
    /// <param name="skipsLost">Whether to skip the keys whose earlier values are no longer retained.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>The revision after the rollback.</returns>
    /// <exception cref="RevisionCompactedException">The revision is no longer retained.</exception>
    public static async Task<long> RollBackAsync(
        CoordinatorConfiguration configuration, string prefix, long revision, bool skipsLost, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(configuration);
        prefix = SettingPath.ToPrefix(prefix);
        // Read the state at the target revision before rolling back, because the rollback's own write may cause that
        // revision to be compacted.
        ConfigSnapshot then = await configuration
            .SnapshotAsync(prefix, new ReadOptions { Revision = revision, SkipsLost = skipsLost }, cancellationToken).ConfigureAwait(false);
        long made = then.Lost.Count > 0
            ? await configuration.RollBackRetainedAsync(prefix, revision, cancellationToken).ConfigureAwait(false)
            : await configuration.RollBackAsync(prefix, revision, cancellationToken).ConfigureAwait(false);
        // Restore the precedence of keys in two steps. Rewrite on/off values before conditions, so that a disabled
        // feature is never briefly enabled.
        made = await WriteAgainAsync(configuration, prefix, now => CountedThen(then.Entries, now, prefix), made, cancellationToken).ConfigureAwait(false);
        return await WriteAgainAsync(configuration, prefix, now => HiddenSince(then.Entries, now, prefix), made, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>
    /// Writes keys again with their current values, so that they take precedence over other keys for the same setting.
    /// </summary>
    /// <param name="choose">Selects the keys to rewrite from the current entries.</param>
    /// <returns>The resulting revision.</returns>
    private static async Task<long> WriteAgainAsync(
        CoordinatorConfiguration configuration, string prefix, Func<IReadOnlyList<ConfigEntry>, IEnumerable<string>> choose, long revision,
        CancellationToken cancellationToken)
    {
        ConfigSnapshot now = await configuration.SnapshotAsync(prefix, cancellationToken: cancellationToken).ConfigureAwait(false);
        HashSet<string> keys = new(choose(now.Entries), StringComparer.Ordinal);
        foreach (ConfigEntry entry in now.Entries.Where(entry => entry.SessionId is null && keys.Contains(entry.Key)))
        {
            string path = SettingPath.Of(entry.Key, prefix);
            // Skip the write if another client has changed the setting in the meantime.
            IEnumerable<ConfigEntry> same = now.Entries.Where(other => SettingPath.Of(other.Key, prefix).Equals(path, StringComparison.OrdinalIgnoreCase));
            TransactionResult again = await configuration.Transaction()
                .If([.. same.Select(one => Check.ModifyRevision(one.Key).Is(one.ModifyRevision))])
                .Then(Step.Put(entry.Key, entry.Value.Span, entry.ContentType)).ExecuteAsync(cancellationToken).ConfigureAwait(false);
            if (again.Succeeded)
                revision = again.Revision;
        }
        return revision;
    }

    /// <summary>
    /// Returns the keys that took precedence at the earlier revision but do not now. Precedence matters when several
    /// keys map to one setting, and between a feature flag's on/off value and its conditions.
    /// </summary>
    private static IEnumerable<string> CountedThen(IReadOnlyList<ConfigEntry> then, IReadOnlyList<ConfigEntry> now, string prefix)
    {
        Dictionary<string, string> counted = Counting(then, prefix), counting = Counting(now, prefix);
        return counted.Where(pair => counting.TryGetValue(pair.Key, out string? key) && key != pair.Value).Select(pair => pair.Value)
            .Concat(Hidden(then, prefix).Except(Hidden(now, prefix)).Select(key => counted[FeatureFlagConventions.FlagOf(SettingPath.Of(key, prefix))!]));
    }

    /// <summary>
    /// Returns the keys of the feature flag conditions that have become overridden since the earlier revision. A
    /// condition is overridden when the flag's on/off value takes precedence over it.
    /// </summary>
    private static IEnumerable<string> HiddenSince(IReadOnlyList<ConfigEntry> then, IReadOnlyList<ConfigEntry> now, string prefix) =>
        Hidden(now, prefix).Except(Hidden(then, prefix));

    private static IEnumerable<string> Hidden(IReadOnlyList<ConfigEntry> entries, string prefix) =>
        MergedSettings.InOrder(entries, prefix).Select(entry => entry.Key).Except(SettingsByKeyIndex.InEffect(entries, prefix).Select(entry => entry.Key));

    /// <summary>Returns the key that is in effect for each setting, by path.</summary>
    private static Dictionary<string, string> Counting(IReadOnlyList<ConfigEntry> entries, string prefix) => MergedSettings.InOrder(entries, prefix)
        .GroupBy(entry => SettingPath.Of(entry.Key, prefix), StringComparer.OrdinalIgnoreCase)
        .ToDictionary(same => same.Key, same => same.Last().Key, StringComparer.OrdinalIgnoreCase);
}
