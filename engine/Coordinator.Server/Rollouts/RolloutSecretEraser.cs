using Coordinator.Client;
using Coordinator.Client.Rollouts;
using Coordinator.Contracts;
using Coordinator.Grains;
using Coordinator.Server.Access;

namespace Coordinator.Server.Rollouts;

/// <summary>
/// Rewrites the plaintext records of rollouts whose settings became secret after the record was written. The result is
/// the record that <see cref="RolloutRecordSanitizer"/> would have stored.
/// </summary>
internal static class RolloutSecretEraser
{
    /// <summary>Returns false if the group is unavailable or a record changed concurrently.</summary>
    public static async Task<bool> TryEraseAsync(GroupGateway group, string folder, SecretValueProtector secrets, CancellationToken stopping)
    {
        Identity identity = FailedRolloutCanceler.Cluster.Identity;
        QueryAnswer? page = null;
        do
        {
            ListConfig list = new() { Prefix = folder, AfterKey = page?.Entries[^1].Key ?? "", Limit = Limits.PageItemsMax };
            page = await group.QueryAsync(new Query { Identity = identity, ListConfig = list }, stopping);
            foreach (Transaction rewrite in page.Entries.Select(entry => RewriteOf(entry, secrets)).OfType<Transaction>())
            {
                // Like drafts, this write changes no setting and is left out of the audit log.
                Command command = new() { Identity = identity, AuditAction = AuditAction.DraftRollout, Transaction = rewrite };
                if ((await group.ExecuteAsync(secrets.Protect(command), stopping)).Result is not { Error: ErrorCode.Ok, Outcome: not Outcome.DoneElse })
                    return false;
            }
        }
        while (page.More && page.Entries.Count > 0);
        return page.Error == ErrorCode.Ok;
    }

    private static Transaction? RewriteOf(Contracts.ConfigEntry entry, SecretValueProtector secrets)
    {
        // An encrypted record cannot be parsed, and needs no change.
        if (StoredRollout.Read(entry.Key, entry.Value.Span) is not { State: not RolloutState.Checking } stored)
            return null;
        // Canaries need the new values of an active rollout, which can therefore only be encrypted.
        bool needsNewValues = stored.State == RolloutState.Out && !secrets.IsSecret(entry.Key);
        if (!stored.Changes.Any(change => IsSecret(change) && (change.Before is not null || (change.After is not null && !needsNewValues))))
            return null;
        StoredRollout erased = RolloutRecordSanitizer.WithoutSecrets(stored, IsSecret) with
        {
            PublishedRevision = stored.State == RolloutState.Published ? stored.PublishedRevision ?? entry.ModifyRevision : null,
        };
        return new Transaction
        {
            Compares = { Check.ModifyRevision(entry.Key).Is(entry.ModifyRevision).Compare },
            Then = { Step.Put(entry.Key, erased.ToBytes(), entry.ContentType).Operation },
        };

        bool IsSecret(RolloutSettingChange change) => secrets.HasPrefix(change.Key);
    }
}
