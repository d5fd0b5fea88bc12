using Coordinator.Contracts;

namespace Coordinator.Client.Releases;

/// <summary>
/// Tracks the rollouts that can affect an application's settings, and determines which are active for an instance with
/// the given labels. This class is not thread-safe.
/// </summary>
internal sealed class KnownReleases(string prefix, IReadOnlyList<string> labels)
{
    private readonly Dictionary<string, (ConfigEntry Entry, StoredRelease Release)> _releases = new(StringComparer.Ordinal);

    // All changes to rollouts up to this revision are known.
    private long _revision;

    /// <summary>
    /// The stored entries of the rollouts that are active for any label. They are saved locally, so that an instance
    /// can start while the cluster is unavailable.
    /// </summary>
    public IEnumerable<ConfigEntry> Entries => _releases.Values.Where(one => one.Release.State == ReleaseState.Out)
        .Select(one => one.Entry).OrderBy(entry => entry.Key, StringComparer.Ordinal);

    /// <summary>The proposed rollouts (drafts) that this application instance must validate.</summary>
    public IEnumerable<StoredRelease> Drafts => _releases.Values.Select(one => one.Release).Where(release => release.State == ReleaseState.Checking);

    /// <summary>
    /// The revision of the latest rollout that was published to all instances, or 0 if there is none.
    /// </summary>
    public long LastPublished =>
        _releases.Values.Where(one => one.Release.State == ReleaseState.Published).Select(one => one.Entry.ModifyRevision).DefaultIfEmpty().Max();

    /// <summary>
    /// Returns whether the known rollouts lag behind the settings while a rollout is active for this instance. Settings
    /// and rollouts arrive through separate watches, so that rollout might already have ended. Applying an ended
    /// rollout on top of newer settings would hide part of the next rollout.
    /// </summary>
    /// <param name="revision">The revision of the settings.</param>
    public bool IsBehind(long revision) => _revision < revision && LiveAt(revision).Count > 0;

    /// <summary>
    /// Returns whether a rollout started or ended after the revision of the settings, so that earlier changes to the
    /// settings might not have arrived yet. A new rollout must not be applied to settings that lack those changes.
    /// Likewise, removing a published rollout before its changes arrive would revert the instance to old values.
    /// </summary>
    /// <param name="revision">The revision of the settings.</param>
    /// <param name="isForOthersToo">
    /// Whether a started rollout counts even if this instance has no labels, because other instances start from the
    /// copy of the settings that this instance saves.
    /// </param>
    public bool IsAhead(long revision, bool isForOthersToo) => _releases.Values.Any(one => one.Entry.ModifyRevision > revision
        && (labels.Count > 0 ? one.Release.State != ReleaseState.Checking : isForOthersToo && one.Release.State == ReleaseState.Out));

    /// <summary>
    /// Returns the rollouts to save with a local copy of the settings at <paramref name="revision"/>. The list is empty
    /// if the known rollouts might be out of date, because the code that loads the copy assumes that settings and
    /// rollouts have the same revision.
    /// </summary>
    public IReadOnlyList<ConfigEntry> EntriesAt(long revision) => IsBehind(revision) ? [] : [.. Entries];

    public void Replace(ConfigSnapshot snapshot)
    {
        _revision = snapshot.Revision;
        _releases.Clear();
        foreach (ConfigEntry entry in snapshot.Entries)
            Put(entry);
    }

    /// <summary>
    /// Applies a snapshot that was read separately from the watch, unless the watch is already further ahead.
    /// </summary>
    public void CatchUp(ConfigSnapshot snapshot)
    {
        if (snapshot.Revision > _revision)
            Replace(snapshot);
    }

    public void Apply(ConfigUpdate update)
    {
        if (update.Revision <= _revision)
            return;
        _revision = update.Revision;
        foreach (ConfigChange change in update.Changes)
        {
            if (change.Entry is { } entry)
                Put(entry);
            else
                _releases.Remove(change.Key);
        }
    }

    /// <summary>
    /// Returns the rollouts that this instance receives ahead of other instances. A just-published rollout is included
    /// until the settings themselves arrive, so that the instance does not briefly revert to the old values.
    /// </summary>
    /// <param name="revision">The revision of the settings.</param>
    public IReadOnlyList<LiveRelease> LiveAt(long revision) =>
    [
        .. _releases.Values.Where(one => one.Release.First is { } first && labels.Contains(first)
                && (one.Release.State == ReleaseState.Out || (one.Release.State == ReleaseState.Published && one.Entry.ModifyRevision > revision)))
            .OrderBy(one => one.Entry.ModifyRevision).Select(one => new LiveRelease(one.Entry.Key, one.Release, one.Entry.ModifyRevision)),
    ];

    private void Put(ConfigEntry entry)
    {
        _releases.Remove(entry.Key);
        if (StoredRelease.Read(entry) is { } release && release.Changes.Any(IsHere))
            _releases[entry.Key] = (entry, release with { Changes = [.. release.Changes.Where(IsHere)] });
    }

    private bool IsHere(StoredChange change) => change.Key.StartsWith(prefix, StringComparison.Ordinal) && ResourceName.Problem(change.Key) is null;
}

/// <summary>A rollout that is active for this instance.</summary>
/// <param name="Key">The key that stores the rollout.</param>
/// <param name="Revision">The revision that started or published the rollout.</param>
internal sealed record LiveRelease(string Key, StoredRelease Release, long Revision)
{
    public string Id => Release.Id;
}
