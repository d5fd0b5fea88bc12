using Coordinator.Client;
using Coordinator.Client.Releases;
using Coordinator.Contracts;
using Coordinator.Replica.State;
using Coordinator.Server.Access;
using Google.Protobuf;

namespace Coordinator.Server.Releases;

/// <summary>
/// Corrects the rollout records in a command before the command is proposed. Clients write the records, but only the
/// server knows who the caller is and which settings are secret.
/// </summary>
/// <remarks>
/// A stored record names the identity that created the rollout. It never contains the previous value of a secret, and
/// contains the new value only until the rollout ends.
/// </remarks>
internal sealed class ReleaseRecords(CheckedGateway gateway, Caller caller, CancellationToken abandoned)
{
    public static bool AreIn(Command command) => SecretValues.PutsOf(command).Any(put => ReleaseNames.IsRelease(put.Key));

    /// <summary>
    /// Returns the step of a rollout that a command performs. A command that differs from the steps of
    /// <see cref="ReleaseFlow"/> has none, so the audit log lists all keys that it changes.
    /// </summary>
    public static AuditAction StepOf(Command command)
    {
        if (command.Transaction is not { Else.Count: 0, Then: [var first, ..] operations } || !ReleaseNames.IsRelease(KeyOf(first)))
            return AuditAction.None;
        if (operations.All(operation => StoredRelease.IsDraftKey(KeyOf(operation))
            && (operation.Put is null || StateOf(operation) == ReleaseState.Checking)))
        {
            return AuditAction.DraftRollout;
        }
        if (StoredRelease.IsDraftKey(KeyOf(first)) || operations.Skip(1).Select(KeyOf).Any(key => key.Length == 0 || ReleaseNames.IsRelease(key)))
            return AuditAction.None;
        return StateOf(first) switch
        {
            ReleaseState.Out => AuditAction.StartRollout,
            ReleaseState.Published => AuditAction.PublishRollout,
            ReleaseState.Dropped => AuditAction.DropRollout,
            _ => AuditAction.None,
        };

        static string KeyOf(ConfigOperation operation) => operation.Put?.Key ?? operation.Delete?.Key ?? "";

        static ReleaseState? StateOf(ConfigOperation operation) => operation.Put is { } put ? StoredRelease.Read(put.Key, put.Value.Span)?.State : null;
    }

    public static bool IsSecret(StoredChange change, CheckedGateway gateway) => change.LacksPreviousValue || gateway.HasSecretPrefix(change.Key);

    /// <summary>
    /// Returns a corrected copy of the command. The original is not modified, because it may be sent again.
    /// </summary>
    /// <exception cref="CoordinatorException">The current record or the feature level could not be read.</exception>
    public async Task<Command> CorrectAsync(Command command, int group)
    {
        Command corrected = command.Clone();
        foreach (PutConfig put in SecretValues.PutsOf(corrected).Where(put => ReleaseNames.IsRelease(put.Key)))
        {
            if (StoredRelease.Read(put.Key, put.Value.Span) is not { } claimed)
                continue;
            StoredRelease release = caller.Identity.Operator ? claimed : await AttributeAsync(put.Key, claimed);
            if (release.Changes.Any(IsSecret) && await CanWithholdSecretsAsync(group))
                release = WithoutSecrets(release);
            if (release != claimed)
                put.Value = ByteString.CopyFrom(release.ToBytes());
        }
        return corrected;
    }

    private async Task<StoredRelease> AttributeAsync(string key, StoredRelease claimed)
    {
        string? reason = claimed.Reason is { } given && !given.StartsWith("by ", StringComparison.Ordinal) ? given : null;
        if (claimed.State == ReleaseState.Dropped && reason is null)
            claimed = claimed with { Reason = $"by {NameFor(claimed.Reason?["by ".Length..] ?? "")}" };
        else if (claimed.State == ReleaseState.Dropped && !caller.NamesItself)
            claimed = claimed with { Reason = $"by {NameFor("")}: {reason}" };
        // Any writer can publish or drop a rollout, which keeps the name of its creator.
        return NameFor(claimed.By) == claimed.By || await ContinuesStoredAsync(key, claimed) ? claimed : claimed with { By = NameFor(claimed.By) };
    }

    /// <summary>Returns the caller's identity, or the name that it claims if it has no identity of its own.</summary>
    private string NameFor(string? claimed) =>
        AccessRules.RecordedName(caller.NamesItself ? new Identity { Name = claimed ?? "" } : caller.Identity);

    private async Task<bool> ContinuesStoredAsync(string key, StoredRelease next) =>
        next.State is ReleaseState.Published or ReleaseState.Dropped
        && await new GatewayReleaseStore(gateway, FailedReleases.Cluster).GetAsync(key, abandoned) is { } entry
        && StoredRelease.Read(entry) is { } stored && stored.State < next.State
        && (stored.Id, stored.By, stored.At, stored.First) == (next.Id, next.By, next.At, next.First) && stored.Keys.SequenceEqual(next.Keys)
        && (next.State == ReleaseState.Dropped
            || (next.Secrets is null && stored.Changes.Zip(next.Changes).All(pair => StoredValue.AreEqual(pair.First.After, pair.Second.After))));

    private bool IsSecret(StoredChange change) => IsSecret(change, gateway);

    private StoredRelease WithoutSecrets(StoredRelease release) => release.State switch
    {
        ReleaseState.Published => release with
        {
            Changes = [.. release.Changes.Where(change => !IsSecret(change))],
            Secrets = [.. release.Changes.Where(IsSecret).Select(change => new SecretChange(change.Key, change.Revision == 0, change.After is null))],
        },
        ReleaseState.Dropped => release with { Changes = [.. release.Changes.Select(change => change with { Before = null, After = null })] },
        _ => release with { Changes = [.. release.Changes.Select(change => IsSecret(change) ? change with { Before = null } : change)] },
    };

    /// <summary>
    /// Returns whether the upgrade is confirmed. Until then, the cluster can return to a version that needs all values
    /// in the record to revert a rollout.
    /// </summary>
    private async Task<bool> CanWithholdSecretsAsync(int group)
    {
        ClusterAnswer response = await gateway.AdministerAsync(
            new ClusterRequest { Group = group, Describe = new DescribeGroup() }, FailedReleases.Cluster, abandoned);
        return response.Error == ErrorCode.Ok
            ? response.Group.FeatureLevel is not (> 0 and < FeatureLevels.GuardedReleases)
            : throw Rejection.Of(response.Error, response.Message);
    }
}
