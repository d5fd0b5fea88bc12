using Coordinator.Client.Partitions;
using Coordinator.Contracts;

namespace Coordinator.Client.Rollouts;

/// <summary>The changes that restore the keys of an earlier snapshot, in key order.</summary>
/// <remarks>Like the server's rollback, the plan skips lost values and keys that are bound to a session.</remarks>
internal sealed class RollbackPlan
{
    public RollbackPlan(ConfigSnapshot then, ConfigSnapshot now)
    {
        Dictionary<string, ConfigEntry> present = now.Entries.ToDictionary(entry => entry.Key, StringComparer.Ordinal);
        Dictionary<string, ConfigEntry> former = then.Entries.Where(entry => entry.SessionId is null).ToDictionary(entry => entry.Key, StringComparer.Ordinal);
        Func<string, bool> isLost = then.CreateLossTest();
        Lost = then.Lost;
        Changes =
        [
            .. present.Keys.Where(key => !isLost(key)).Union(former.Keys).Order(StringComparer.Ordinal)
                .Select(key => (Key: key, Now: present.GetValueOrDefault(key), Then: former.GetValueOrDefault(key)))
                .Where(pair => pair.Now?.SessionId is null && !IsSame(pair.Now, pair.Then)),
        ];
    }

    public IReadOnlyList<(string Key, ConfigEntry? Now, ConfigEntry? Then)> Changes { get; }

    /// <summary>The keys that cannot be restored.</summary>
    public IReadOnlyList<LostKeys> Lost { get; }

    /// <summary>Returns the changes of the settings under a prefix, in the form that instances validate.</summary>
    public IReadOnlyList<RolloutSettingChange> ToDraft(string prefix) =>
    [
        .. from change in Changes
           where change.Key.StartsWith(prefix, StringComparison.Ordinal)
           where !ReleaseNames.IsRelease(change.Key) && !PartitionedServiceKeyNames.IsRecord(change.Key)
           select new RolloutSettingChange(change.Key, 0, null, change.Then is { } then ? RolloutSettingValue.Of(then.ContentType, then.Value.Span) : null),
    ];

    private static bool IsSame(ConfigEntry? one, ConfigEntry? other) => one is null || other is null
        ? one == other
        : one.ContentType == other.ContentType && one.Value.Span.SequenceEqual(other.Value.Span);
}
