using Coordinator.Contracts;

namespace Coordinator.Simulation.Invariants;

internal sealed partial class ConfigReferenceModel
{
    /// <summary>
    /// Returns the events that a watcher must receive for the revisions from <paramref name="from"/> up to but
    /// excluding <paramref name="to"/>.
    /// </summary>
    public IEnumerable<ConfigEvent> Changes(WatchConfig watch, long from, long to) =>
        WatchedKeys(watch).SelectMany(key => Versions(key)
                .Where(version => version.Revision >= from && version.Revision < to)
                .Select(version => (Key: key, Version: version)))
            .OrderBy(change => change.Version.Revision).ThenBy(change => change.Key, StringComparer.Ordinal)
            .Select(change => new ConfigEvent
            {
                Entry = change.Version.Entry ?? new ConfigEntry
                {
                    Key = change.Key,
                    ModifyRevision = change.Version.Revision,
                    ModifyUnixMs = change.Version.UnixMs,
                },
                Previous = watch.WithPrevious ? AtRevision(change.Key, change.Version.Revision - 1)?.Entry : null,
            });

    /// <summary>Returns the last revision that changed a watched key, or 0 if there is none.</summary>
    public long LastChange(WatchConfig watch) =>
        WatchedKeys(watch).Select(key => _keys[key][^1].Revision).DefaultIfEmpty().Max();

    private IEnumerable<string> WatchedKeys(WatchConfig watch) =>
        watch.IsPrefix ? AllKeys(watch.Key) : AllKeys(watch.Key).Where(key => key == watch.Key);
}
