using System.Diagnostics;
using Coordinator.Client;
using Coordinator.Client.Releases;
using Coordinator.Contracts;
using Coordinator.Grains;
using Coordinator.Server.Access;

namespace Coordinator.Server.Releases;

/// <summary>
/// Has application instances validate a direct settings change before it is proposed, for the prefixes that the
/// operator configures. If no instance is running, the change is accepted.
/// </summary>
internal static class CheckedSettings
{
    /// <summary>
    /// The time limit for a check. After 2.5 s without a response, a client considers the silo unavailable and retries
    /// on another silo.
    /// </summary>
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(2);

    /// <summary>
    /// Limits concurrent checks. An instance reports on at most <see cref="ClusterRules.ReportedChecksMax"/> drafts,
    /// and other silos run checks too.
    /// </summary>
    private static readonly SemaphoreSlim Turns = new(ClusterRules.ReportedChecksMax / 4);

    /// <summary>Checks the command's changes.</summary>
    /// <returns>The rejection, or null if no instance rejects them.</returns>
    public static async Task<CommandAnswer?> FindRefusalAsync(
        CheckedGateway gateway, GroupGateway group, IReadOnlyList<string> prefixes, Command command, Caller caller, CancellationToken abandoned)
    {
        List<StoredChange> changes = [.. ChangesOf(command)];
        // A rollout has its own check.
        if (changes.Exists(change => ReleaseNames.IsRelease(change.Key)))
            return null;
        foreach (string prefix in prefixes)
        {
            StoredChange[] below = [.. changes.Where(change => change.Key.StartsWith(prefix, StringComparison.Ordinal))];
            // A caller without write permission is rejected as usual, and its values are not sent to the instances.
            if (below.Length == 0 || !await MayWriteAsync(group, below, caller, abandoned))
                continue;
            try
            {
                await CheckAsync(gateway, prefix, below, abandoned);
            }
            catch (CoordinatorException e) when (e.Code is ErrorCode.ReleaseRefused or ErrorCode.ReleaseNotChecked)
            {
                return new CommandAnswer { Result = new CommandResult { Error = e.Code }, Message = e.Message };
            }
            // If the cluster is unavailable, the command itself reports that.
            catch (CoordinatorException)
            {
                return null;
            }
        }
        return null;
    }

    private static async Task CheckAsync(CheckedGateway gateway, string prefix, IReadOnlyList<StoredChange> changes, CancellationToken abandoned)
    {
        long began = Stopwatch.GetTimestamp();
        if (!await Turns.WaitAsync(Patience, abandoned))
            throw Refusal.Of(ErrorCode.ReleaseNotChecked, "Too many changes are being validated at the same time. Nothing was changed.");
        try
        {
            await new ReleaseFlow(new GatewayReleaseStore(gateway, FailedReleases.Cluster), TimeProvider.System)
                .TryAsync(prefix, changes, Patience - Stopwatch.GetElapsedTime(began), abandoned);
        }
        finally
        {
            Turns.Release();
        }
    }

    private static async Task<bool> MayWriteAsync(GroupGateway group, IEnumerable<StoredChange> changes, Caller caller, CancellationToken abandoned)
    {
        foreach (StoredChange change in changes)
        {
            CheckAccess right = new() { Permission = Permission.Write, Kind = AccessKind.Config, Prefix = change.Key };
            if (!caller.Identity.Operator
                && (await group.QueryAsync(new Query { Serializable = true, Identity = caller.Identity, CheckAccess = right }, abandoned)).Error != ErrorCode.Ok)
            {
                return false;
            }
        }
        return true;
    }

    private static IEnumerable<StoredChange> ChangesOf(Command command) => command.OperationCase switch
    {
        Command.OperationOneofCase.PutConfig => [Put(command.PutConfig)],
        Command.OperationOneofCase.DeleteConfig => [Delete(command.DeleteConfig)],
        Command.OperationOneofCase.Transaction => command.Transaction.Then
            .Select(operation => operation.Put is { } put ? Put(put) : operation.Delete is { } delete ? Delete(delete) : null).OfType<StoredChange>(),
        _ => [],
    };

    private static StoredChange Put(PutConfig put) => new(put.Key, 0, null, StoredValue.Of(put.ContentType, put.Value.Span));

    private static StoredChange Delete(DeleteConfig delete) => new(delete.Key, 0, null, null);
}
