using Coordinator.Contracts;
using Coordinator.Grains;
using Coordinator.Server.Access;

namespace Coordinator.Server.Rollouts;

/// <summary>Executes a validated command on the condition that the validated settings are unchanged.</summary>
/// <remarks>
/// A group compares only its own keys atomically, so sources in other groups are compared before and after the commit.
/// Invariant: an applied command has a warning unless all of its sources were unchanged when it was committed.
/// </remarks>
internal static class ValidatedSettingsWrite
{
    /// <summary>Limits the wait for other groups, whose outage must not block the write.</summary>
    private static readonly TimeSpan CompareTimeout = TimeSpan.FromMilliseconds(500);

    /// <summary>Removes the version of a source that the caller is not allowed to read.</summary>
    public static void Withhold(SettingsVersion source)
    {
        source.Sections.Clear();
        (source.KeyCount, source.LastRevision) = (0, 0);
    }

    public static async Task<CommandAnswer> ExecuteAsync(
        ValidatingGateway gateway, GroupGateway group, Command proposed, IReadOnlyList<SettingsVersion> sources, CancellationToken abandoned)
    {
        SettingsVersion[] own = [.. sources.Where(source => source.Sections.Count > 0 && GroupOfName.OfPrefix(source.Prefix, gateway.Groups) == group.Group)];
        SettingsVersion[] others = [.. sources.Except(own)];
        // An impossible version lets the group reject the command, unless it is the retry of an applied request (safety
        // rule 14).
        IEnumerable<SettingsVersion> outdated = (await CompareAsync(gateway, others, abandoned))[false]
            .Select(prefix => new SettingsVersion { Prefix = prefix, KeyCount = -1 });
        CommandAnswer response = await group.ExecuteAsync(new Command(proposed) { ValidationBasis = new() { Sources = { own, outdated } } }, abandoned);
        if (response.Result.Error != ErrorCode.Ok || others.Length == 0)
            return response;
        ILookup<bool?, string> after = await CompareAsync(gateway, others, abandoned);
        string doubtful = string.Join(", ", after[false].Concat(after[null]).Distinct().Select(prefix => $"\"{prefix}\""));
        return doubtful.Length == 0 ? response : new CommandAnswer(response)
        {
            ValidationWarning = $"The validation might be outdated, because a concurrent change under {doubtful} could not be ruled out.",
        };
    }

    /// <summary>Groups the prefixes by whether the source is unchanged, or by null if that is unknown.</summary>
    private static async Task<ILookup<bool?, string>> CompareAsync(ValidatingGateway gateway, SettingsVersion[] sources, CancellationToken abandoned) =>
        (await Task.WhenAll(sources.Select(source => IsCurrentAsync(gateway, source, abandoned)))).Zip(sources)
            .ToLookup(pair => pair.First, pair => pair.Second.Prefix);

    private static async Task<bool?> IsCurrentAsync(ValidatingGateway gateway, SettingsVersion source, CancellationToken abandoned)
    {
        if (source.Sections.Count == 0 || GroupOfName.OfPrefix(source.Prefix, gateway.Groups) is not { } group)
            return null;
        using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(abandoned);
        limit.CancelAfter(CompareTimeout);
        List<(string Key, long Revision)> keys = [];
        try
        {
            QueryAnswer page;
            do
            {
                ListConfig list = new() { Prefix = source.Prefix, AfterKey = keys.LastOrDefault().Key ?? "", KeysOnly = true, Limit = Limits.PageItemsMax };
                page = await gateway.Gateways[group].QueryAsync(
                    new Query { Identity = FailedRolloutCanceler.Cluster.Identity, ListConfig = list }, limit.Token);
                keys.AddRange(page.Entries.Select(entry => (entry.Key, entry.ModifyRevision)));
            }
            while (page.More && page.Entries.Count > 0);
            return page.Error == ErrorCode.Ok ? source.Equals(ValidationRules.VersionOf(source.Prefix, source.Sections, keys)) : null;
        }
        catch (OperationCanceledException) when (!abandoned.IsCancellationRequested)
        {
            return null;
        }
    }
}
