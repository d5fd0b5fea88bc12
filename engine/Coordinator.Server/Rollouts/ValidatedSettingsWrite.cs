using System.Diagnostics;
using Coordinator.Contracts;
using Coordinator.Grains;
using Coordinator.Server.Access;
using Google.Protobuf;

namespace Coordinator.Server.Rollouts;

/// <summary>Executes a validated command on the condition that the validated settings are unchanged.</summary>
/// <remarks>
/// A group compares only its own keys atomically. A write with sources in other groups holds a lease while it compares
/// them and commits, which excludes other validated writes. It compares them again afterward, because unvalidated
/// writes take no lease and a lease can expire.
/// Invariant: an applied command has a warning unless all of its sources were unchanged when it was committed.
/// </remarks>
internal static class ValidatedSettingsWrite
{
    private const string LeaseName = "~releases/~validated-write";

    /// <summary>Limits each request to another group.</summary>
    private static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(1);

    /// <summary>With the 2 s of a validation, this stays below the 2.5 s after which a client resends.</summary>
    private static readonly TimeSpan MaxLeaseWait = TimeSpan.FromMilliseconds(300);

    private static readonly TimeSpan LeaseTtl = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan LeaseRetryDelay = TimeSpan.FromMilliseconds(20);

    /// <summary>Removes the version of a source that the caller is not allowed to read.</summary>
    public static void Withhold(SettingsVersion source)
    {
        source.Sections.Clear();
        (source.KeyCount, source.LastRevision) = (0, 0);
    }

    public static async Task<CommandAnswer> ExecuteAsync(
        ValidatingGateway gateway, GroupGateway group, Command proposed, IReadOnlyList<SettingsVersion> sources, CancellationToken abandoned)
    {
        SettingsVersion[] known = [.. sources.Where(source => source.Sections.Count > 0 && GroupOf(source) is not null)];
        SettingsVersion[] own = [.. known.Where(source => GroupOf(source) == group.Group)];
        SettingsVersion[] others = [.. known.Except(own)];
        long? lease = others.Length == 0 ? 0 : await AcquireLeaseAsync(gateway, abandoned);
        ILookup<bool?, string> before = lease is null
            ? others.ToLookup(_ => (bool?)null, source => source.Prefix)
            : await CompareAsync(gateway, others, abandoned);
        // An impossible version lets the group reject the command, unless it is the retry of an applied request (safety
        // rule 14).
        IEnumerable<SettingsVersion> outdated = before[false].Concat(before[null]).Select(prefix => new SettingsVersion { Prefix = prefix, KeyCount = -1 });
        CommandAnswer response = await group.ExecuteAsync(new Command(proposed) { ValidationBasis = new() { Sources = { own, outdated } } }, abandoned);
        if (response.Result.Error == ErrorCode.Ok)
        {
            ILookup<bool?, string> after = await CompareAsync(gateway, others, abandoned);
            if (Quote(after[false].Concat(after[null]).Concat(sources.Except(known).Select(source => source.Prefix))) is { Length: > 0 } doubtful)
            {
                response = new CommandAnswer(response)
                {
                    ValidationWarning = $"The validation might be outdated, because a concurrent change under {doubtful} could not be ruled out.",
                };
            }
        }
        else if (response.Result.Error == ErrorCode.ReleaseNotChecked && before.Contains(null))
        {
            response = new CommandAnswer(response)
            {
                Message = $"The validation also depends on the settings under {Quote(before[null])}, whose group is busy or unavailable. "
                    + "Nothing was changed. Try again.",
            };
        }
        // A command with an unknown outcome can still be committed, so its lease is left to expire.
        if (lease is > 0 and { } id && response.Result.Error != ErrorCode.OutcomeUnknown)
            await ExecuteOnLeaseAsync(gateway, new Command { ReleaseLease = new() { Name = LeaseName, LeaseId = id } }, abandoned);
        return response;

        int? GroupOf(SettingsVersion source) => GroupOfName.OfPrefix(source.Prefix, gateway.Groups);
    }

    private static string Quote(IEnumerable<string> prefixes) => string.Join(", ", prefixes.Distinct().Select(prefix => $"\"{prefix}\""));

    /// <returns>The lease's ID, 0 if the cluster grants no leases at present, or null if the wait timed out.</returns>
    private static async Task<long?> AcquireLeaseAsync(ValidatingGateway gateway, CancellationToken abandoned)
    {
        AcquireLease acquire = new()
        {
            Name = LeaseName,
            Owner = "validated write of settings",
            TtlUs = (long)LeaseTtl.TotalMicroseconds,
            Nonce = ByteString.CopyFrom(Guid.NewGuid().ToByteArray()),
        };
        long began = Stopwatch.GetTimestamp();
        do
        {
            CommandResult? result = await ExecuteOnLeaseAsync(gateway, new Command { AcquireLease = acquire }, abandoned);
            if (result is { Error: ErrorCode.Ok, Token: > 0 })
                return result.Token;
            // Settings must stay writable during the grace period after a restore.
            if (result?.Error is ErrorCode.GrantsHeldBack or ErrorCode.TooManyLeases)
                return 0;
            await Task.Delay(LeaseRetryDelay, abandoned);
        }
        while (Stopwatch.GetElapsedTime(began) < MaxLeaseWait);
        return null;
    }

    private static async Task<CommandResult?> ExecuteOnLeaseAsync(ValidatingGateway gateway, Command command, CancellationToken abandoned)
    {
        command.Identity = FailedRolloutCanceler.Cluster.Identity;
        GroupGateway group = gateway.Gateways[GroupOfName.Of(LeaseName, gateway.Groups)];
        return (await WithinTimeoutAsync(limit => group.ExecuteAsync(command, limit), abandoned))?.Result;
    }

    /// <summary>Groups the prefixes by whether the source is unchanged, or by null if that is unknown.</summary>
    private static async Task<ILookup<bool?, string>> CompareAsync(ValidatingGateway gateway, SettingsVersion[] sources, CancellationToken abandoned) =>
        (await Task.WhenAll(sources.Select(source => IsCurrentAsync(gateway, source, abandoned)))).Zip(sources)
            .ToLookup(pair => pair.First, pair => pair.Second.Prefix);

    private static async Task<bool?> IsCurrentAsync(ValidatingGateway gateway, SettingsVersion source, CancellationToken abandoned)
    {
        GroupGateway group = gateway.Gateways[GroupOfName.OfPrefix(source.Prefix, gateway.Groups)!.Value];
        List<(string Key, long Revision)> keys = [];
        QueryAnswer? page;
        do
        {
            ListConfig list = new() { Prefix = source.Prefix, AfterKey = keys.LastOrDefault().Key ?? "", KeysOnly = true, Limit = Limits.PageItemsMax };
            Query query = new() { Identity = FailedRolloutCanceler.Cluster.Identity, ListConfig = list };
            page = await WithinTimeoutAsync(limit => group.QueryAsync(query, limit), abandoned);
            if (page is not { Error: ErrorCode.Ok })
                return null;
            keys.AddRange(page.Entries.Select(entry => (entry.Key, entry.ModifyRevision)));
        }
        while (page.More && page.Entries.Count > 0);
        return source.Equals(ValidationRules.VersionOf(source.Prefix, source.Sections, keys));
    }

    /// <summary>Returns the response to a request, or null if the request timed out.</summary>
    private static async Task<T?> WithinTimeoutAsync<T>(Func<CancellationToken, Task<T>> request, CancellationToken abandoned)
        where T : class
    {
        using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(abandoned);
        limit.CancelAfter(RequestTimeout);
        try
        {
            return await request(limit.Token);
        }
        catch (OperationCanceledException) when (!abandoned.IsCancellationRequested)
        {
            return null;
        }
    }
}
