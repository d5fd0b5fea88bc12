using System.Diagnostics;
using Coordinator.Client;
using Coordinator.Client.Releases;
using Coordinator.Contracts;
using Coordinator.Grains;
using Coordinator.Server.Access;

namespace Coordinator.Server.Releases;

/// <summary>
/// Asks the running application instances to validate a configuration change before the change is written. This applies
/// to writes outside a rollout, under the prefixes in <c>CheckedPrefixes</c>. If no instance is running, the change is
/// accepted.
/// </summary>
internal static class CheckedSettings
{
    /// <summary>
    /// The time limit for validating a change. It must be below 2.5 s, after which a client without a response
    /// considers the silo unavailable and retries on another silo.
    /// </summary>
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(2);

    /// <summary>
    /// Limits the number of concurrent validations that this silo requests. An application instance reports results for
    /// at most <see cref="ClusterRules.ReportedChecksMax"/> proposed changes, and all silos share that limit.
    /// </summary>
    private static readonly SemaphoreSlim Turns = new(ClusterRules.ReportedChecksMax / 4);

    /// <summary>Asks the application instances to validate the configuration changes in the command.</summary>
    /// <returns>
    /// An error response if an instance rejects the changes or the validation cannot be completed, otherwise null.
    /// </returns>
    public static async Task<CommandAnswer?> FindRejectionAsync(
        CheckedGateway gateway, GroupGateway group, IReadOnlyList<string> prefixes, Command command, Caller caller, CancellationToken abandoned)
    {
        List<StoredChange> changes = [.. ChangesOf(command)];
        // Skip commands that belong to a settings rollout, because a rollout validates its own changes.
        if (changes.Exists(change => ReleaseNames.IsRelease(change.Key)))
            return null;
        foreach (string prefix in prefixes)
        {
            StoredChange[] below = [.. changes.Where(change => change.Key.StartsWith(prefix, StringComparison.Ordinal))];
            // Skip the validation if the caller has no write permission, so that its values never reach the application
            // instances. The command is rejected later by the regular permission check.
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
            // Any other error means that the cluster is unavailable. Let the command proceed, so that it reports that
            // error itself.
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
        if (!await Turns.WaitAsync(WaitTimeout, abandoned))
            throw Rejection.Of(ErrorCode.ReleaseNotChecked, "Too many changes are being validated at the same time. Nothing was changed.");
        try
        {
            await new ReleaseFlow(new GatewayReleaseStore(gateway, FailedReleases.Cluster), TimeProvider.System)
                .TryAsync(prefix, changes, WaitTimeout - Stopwatch.GetElapsedTime(began), abandoned);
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
                && (await group.QueryAsync(new Query { Serializable = true, Identity = caller.Identity, CheckAccess = right }, abandoned))
                    .Error != ErrorCode.Ok)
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
