using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>Reports the secrets that are stored unencrypted, and when the next old secret expires.</summary>
internal static class StoredSecretInspector
{
    public static QueryAnswer Respond(CoordinationState state, InspectSecrets inspect, long nowUs, QueryAnswer response)
    {
        ConfigStore store = state.Config;
        response.FeatureLevel = state.FeatureLevel;
        response.SecretPrefixes = new PrefixList { KeyId = store.Archive.Secrets.KeyId };
        string? counted = null;
        foreach (string prefix in inspect.Prefixes.Order(StringComparer.Ordinal))
        {
            if (counted is not null && prefix.StartsWith(counted, StringComparison.Ordinal))
                continue;
            counted = prefix;
            for (var records = new ConfigKeyEnumerator(store, prefix, "", 0); records.MoveNext();)
                response.Count += records.Current.ValueSpan.StartsWith(SecretPrefixSet.CiphertextMark) ? 0 : 1;
        }
        if (inspect.History && FindOldestReplacementUs(store) is { } replacedUs)
            response.OldSecretRemainingUs = Math.Max(1, store.Settings.HistoryAgeUs - (nowUs - replacedUs));
        return response;
    }

    private static long? FindOldestReplacementUs(ConfigStore store)
    {
        if (store.Archive.Versions.FindOldestSecret(store.Archive.Secrets) is { } archived)
            return archived.EndLogTimeUs;
        for (int i = 0; i < store.History.Count; i++)
        {
            // The record of a rollout can contain secrets.
            if (store.History[i] is { Before: { } old } change && (ReleaseNames.IsRelease(change.Key) || store.Archive.Secrets.IsSecret(change.Key, old)))
                return change.LogTimeUs;
        }
        return null;
    }
}
