using Coordinator.Contracts;
using Coordinator.Grains;
using Coordinator.Server.Rollouts;

namespace Coordinator.Server.Access;

/// <summary>
/// Provides the status warning about secrets that are stored as plaintext. A group is queried only after its keys have
/// changed, so that polling the status does not keep it awake.
/// </summary>
internal sealed class UnencryptedSecretCounter(IReadOnlyList<GroupGateway> groups, EffectiveSecretOptions options)
{
    private static readonly TimeSpan QueryTimeout = TimeSpan.FromMilliseconds(500);

    private readonly QueryAnswer?[] _counts = new QueryAnswer?[groups.Count];

    /// <summary>Returns the warning, or null. It names no key, because every caller can read the status.</summary>
    public async Task<SiloWarning?> FindWarningAsync(GroupStatus[] statuses)
    {
        using CancellationTokenSource timeout = new(QueryTimeout);
        try
        {
            for (int group = 0; group < groups.Count; group++)
                await CountAsync(group, statuses[group].Revision, timeout.Token);
        }
        catch (OperationCanceledException) when (timeout.IsCancellationRequested)
        {
            // The status must be available during an outage, so it uses the previous counts.
        }
        long count = _counts.Sum(response => response?.Count ?? 0);
        return count == 0 ? null : new SiloWarning { Code = "SecretsUnencrypted", Detail = $"{Describe(count)} {options.Remedy}" };
    }

    public static string Describe(long count) => count == 1 ? "1 secret is stored unencrypted." : $"{count} secrets are stored unencrypted.";

    private async Task CountAsync(int group, long revision, CancellationToken timeout)
    {
        string[] prefixes = [.. options.DeclaredPrefixes.Where(prefix => (GroupOfName.OfPrefix(prefix, groups.Count) ?? group) == group)];
        if (prefixes.Length == 0 || _counts[group]?.Position?.Revision == revision || !groups[group].IsReady)
            return;
        Query query = new() { Serializable = true, Identity = FailedRolloutCanceler.Cluster.Identity, InspectSecrets = new() { Prefixes = { prefixes } } };
        if (await groups[group].QueryAsync(query, timeout) is { Error: ErrorCode.Ok } response)
            _counts[group] = response;
    }
}
