using System.Diagnostics;
using Coordinator.Client;
using Coordinator.Client.Releases;
using Coordinator.Contracts;
using Coordinator.Grains;
using Coordinator.Silo.Access;

namespace Coordinator.Silo.Releases;

/// <summary>
/// Asks the instances that would run with a plain change of settings before it is proposed, for the prefixes that the operator names. Where no instance runs the change is
/// as good as any.
/// </summary>
internal static class CheckedSettings
{
    /// <summary>After two and a half seconds of silence a client takes the silo for gone, and begins anew at another one.</summary>
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(2);

    /// <summary>An instance reports on <see cref="ClusterRules.ReportedChecksMax"/> drafts, and other silos have changes checked too.</summary>
    private static readonly SemaphoreSlim Turns = new(ClusterRules.ReportedChecksMax / 4);

    /// <returns>Null: nobody has anything against it.</returns>
    public static async Task<CommandAnswer?> FindRefusalAsync(
        CheckedGateway gateway, GroupGateway group, IReadOnlyList<string> prefixes, Command command, Caller caller, CancellationToken abandoned)
    {
        List<StoredChange> changes = [.. ChangesOf(command)];
        // What is released has been checked.
        if (changes.Exists(change => ReleaseNames.IsRelease(change.Key)))
            return null;
        foreach (string prefix in prefixes)
        {
            StoredChange[] below = [.. changes.Where(change => change.Key.StartsWith(prefix, StringComparison.Ordinal))];
            // Whoever may not write them is refused as ever, and nobody is bothered with his values.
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
            // The command itself is told what the cluster lacks.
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
            throw Refusal.Of(ErrorCode.ReleaseNotChecked, "Too many changes are being checked at the same time. Nothing was changed.");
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
