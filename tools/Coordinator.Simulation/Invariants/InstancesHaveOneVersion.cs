using Coordinator.Simulation.Clients;
using Coordinator.Simulation.Cluster;
using Coordinator.Simulation.Engine;
using Coordinator.Simulation.Rollouts;

namespace Coordinator.Simulation.Invariants;

/// <summary>
/// Checks that each application instance always has one complete version of the settings, and never a partly applied
/// rollout.
/// </summary>
/// <remarks>
/// An instance's settings must consist of the keys at one revision plus complete rollouts. Each of those rollouts must
/// have targeted one of the instance's labels at that revision. Publishing a rollout must write all of its values to
/// the keys in a single revision. At the end of the run, each instance must have the latest keys. It must also have
/// every active rollout that targets it, unless it rejected the rollout.
/// </remarks>
internal sealed class InstancesHaveOneVersion(RolloutModel rollouts, ConfigReferenceModel config, CoverageCounter happenings) : Invariant
{
    protected override string Name => "instances have one released version";

    public override void Committed(SimulatedPeerProcess process, CommittedEntry entry)
    {
        foreach ((string key, ConfigKeyVersion version) in config.LastChanges)
        {
            if (rollouts.Follow(key, version) is not var (rollout, state))
                continue;
            happenings.Count(state switch
            {
                "out" => CoverageEvent.RolloutStarted,
                "published" => rollout.First is null ? CoverageEvent.RolloutPublishedDirectly : CoverageEvent.RolloutPublished,
                _ => rollout.WasPublished ? CoverageEvent.PublishedRolloutDropped : CoverageEvent.RolloutDropped,
            });
            Require(
                state != "published" || rollout.Changes.All(change => ValueAt(change.Key, version.Revision) == change.Value),
                () => $"revision {version.Revision} publishes {rollout.Id} without all of its changes");
        }
        foreach ((string key, ConfigKeyVersion version) in config.LastChanges.Where(
            change => change.Key.StartsWith(KeyPrefixes.Settings, StringComparison.Ordinal)))
        {
            IntendedRollout? rollout = version.Entry is { } put ? rollouts.RolloutOf(put.Value.ToStringUtf8()) : null;
            Require(rollout is not { WasPublished: false },
                () => $"revision {version.Revision} sets {key} to the value from {rollout!.Id}, which is not published");
        }
    }

    public override void SettingsTaken(SimulatedApplicationProcess instance, long revision)
    {
        IntendedRollout[] live = [.. LiveFor(instance, revision)];
        IntendedRollout[]? found = Choices(live).FirstOrDefault(some => Has(instance, revision, some));
        Require(found is not null,
            () => $"{Describe(instance)}. The keys at its revision {revision} are {string.Join(' ', Version(instance, revision, []))}, "
                + $"and the active rollouts for it are: {string.Join(' ', live.Select(rollout => rollout.Id).DefaultIfEmpty("none"))}");
        happenings.Count(found!.Length == 0 ? CoverageEvent.InstanceHadKeysAlone : CoverageEvent.InstanceUsedRollout);
        if (found.Length > 1)
            happenings.Count(CoverageEvent.InstanceUsedTwoRollouts);
    }

    public override string? FindMissingNotification(SimulatedWorld world)
    {
        if (world.Clients.OfType<SimulatedRolloutClient>().FirstOrDefault(rolloutClient => rolloutClient.IsBusy) is { } busy)
            return $"releaser {busy.Number} has not finished";
        SimulatedApplicationProcess? behind = world.Clients.OfType<SimulatedSettingsConsumer>().Select(instance => instance.Process).FirstOrDefault(instance =>
            instance.Settings is null
                || !Has(instance, config.Revision, [.. LiveFor(instance, config.Revision).Where(rollout => !instance.Rejected.Contains(rollout.Id))]));
        return behind is null ? null : $"{Describe(behind)}, which is not the latest version that was rolled out to it";
    }

    /// <summary>
    /// Returns the combinations of active rollouts that an instance may have applied. A combination contains no
    /// rollout, one rollout, or one rollout for each of the two settings prefixes. A rollout can be missing because the
    /// instance has not received it yet or has rejected it.
    /// </summary>
    private static IEnumerable<IntendedRollout[]> Choices(IntendedRollout[] live) =>
    [
        [],
        .. live.Select(one => new[] { one }),
        .. live.SelectMany(one => live.Where(other => other.Prefix != one.Prefix).Select(other => new[] { one, other })),
    ];

    private static string Describe(SimulatedApplicationProcess instance) =>
        $"{instance.Name} of {instance.Prefix} with the labels [{string.Join(' ', instance.Labels)}] has "
        + $"{(instance.Settings is { } all ? string.Join(' ', all) : "not started")}";

    private IEnumerable<IntendedRollout> LiveFor(SimulatedApplicationProcess instance, long revision) =>
        rollouts.PutOut.Where(rollout => instance.Labels.Contains(rollout.First) && rollout.OutAt <= revision
            && (rollout.EndedAt is null || rollout.EndedAt > revision));

    private bool Has(SimulatedApplicationProcess instance, long revision, IntendedRollout[] onTop) =>
        Version(instance, revision, onTop).SequenceEqual(instance.Settings!);

    private IEnumerable<KeyValuePair<string, string>> Version(SimulatedApplicationProcess instance, long revision, IntendedRollout[] onTop)
    {
        foreach (string key in RolloutWorkload.Keys.Where(key => key.StartsWith(instance.Prefix, StringComparison.Ordinal)).Order(StringComparer.Ordinal))
        {
            string? value = onTop.SelectMany(rollout => rollout.Changes).Where(change => change.Key == key).Select(change => change.Value)
                .LastOrDefault(ValueAt(key, revision));
            if (value is not null)
                yield return new(key, value);
        }
    }

    private string? ValueAt(string key, long revision) => config.AtRevision(key, revision)?.Entry?.Value.ToStringUtf8();
}
