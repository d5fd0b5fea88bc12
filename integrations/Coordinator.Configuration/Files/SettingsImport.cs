using Coordinator.Client;
using Coordinator.Contracts;

namespace Coordinator.Configuration;

/// <summary>
/// Imports settings while other clients may be writing. The import succeeds only if it can verify that all settings had
/// the imported values at one revision.
/// </summary>
/// <remarks>
/// Without that check, two concurrent imports could leave a mix of both, because each import writes only the
/// differences from the state that it has read.
/// </remarks>
internal sealed class SettingsImport(CoordinatorConfiguration configuration, string prefix, IReadOnlyList<Setting> settings, ImportOptions options)
{
    private const int MaxTries = 100;

    public async Task<ImportResult> RunAsync(CancellationToken cancellationToken)
    {
        ImportResult? done = null;
        for (int tries = 0; tries < MaxTries; tries++)
        {
            ConfigSnapshot present =
                await configuration.SnapshotAsync(prefix, cancellationToken: cancellationToken).ConfigureAwait(false);
            ImportPlan plan = ImportPlan.Make(prefix, settings, present.Entries, options.DeletesOthers);
            ImportResult result = plan.ToResult();
            if (options.IsTrial || plan.IsEmpty)
                return Join(done, result);
            // Build all batches first, so that an invalid setting is not discovered halfway through the import.
            IReadOnlyList<Step[]> batches = plan.Batches();
            if (await ExecuteAsync(batches, plan.Checks, cancellationToken).ConfigureAwait(false) is not { } last)
                continue;
            done = Join(done, result);
            if (await IsWholeAsync(last, cancellationToken).ConfigureAwait(false))
                return done;
        }
        throw new ConditionFailedException(
            $"The import did not complete because other clients keep changing the settings under \"{prefix}\". Try again when they have stopped.");
    }

    /// <summary>Executes each batch of changes as a transaction.</summary>
    /// <returns>
    /// The revision of the last transaction, or null if nothing was written because another client changed one of the
    /// imported settings.
    /// </returns>
    private async Task<long?> ExecuteAsync(IReadOnlyList<Step[]> batches, IReadOnlyList<Check> checks, CancellationToken cancellationToken)
    {
        foreach (Step[] steps in batches.Count > 1 ? batches : [])
        {
            if (await RejectionOfAsync(steps, cancellationToken).ConfigureAwait(false) is { } rejection)
                throw await NameAsync(rejection, steps, cancellationToken).ConfigureAwait(false);
        }
        bool isChecked = batches.Count == 1 && batches[0].Length + checks.Count <= Limits.TransactionOperationsMax;
        long revision = 0;
        foreach (Step[] steps in batches)
        {
            try
            {
                TransactionResult result = await configuration.Transaction().If(isChecked ? [.. checks] : []).Then(steps)
                    .ExecuteAsync(cancellationToken).ConfigureAwait(false);
                if (!result.Succeeded)
                    return null;
                revision = result.Revision;
            }
            catch (CoordinatorException e) when (e.Code is ErrorCode.PermissionDenied or ErrorCode.Unauthenticated)
            {
                throw await NameAsync(e, steps, cancellationToken).ConfigureAwait(false);
            }
        }
        return revision;
    }

    /// <summary>
    /// Tests whether the cluster would reject the steps, without applying them. It sends them in a transaction whose
    /// condition is never true.
    /// </summary>
    private async Task<CoordinatorException?> RejectionOfAsync(Step[] steps, CancellationToken cancellationToken)
    {
        try
        {
            await configuration.Transaction().If(Check.Version(KeyOf(steps[0])).IsLessThan(0)).Then(steps)
                .ExecuteAsync(cancellationToken).ConfigureAwait(false);
            return null;
        }
        catch (CoordinatorException e) when (e is not CoordinatorOutcomeUnknownException)
        {
            return e;
        }
    }

    /// <summary>Finds the rejected key by bisection and returns an exception that names it.</summary>
    private async Task<CoordinatorException> NameAsync(CoordinatorException rejection, Step[] steps, CancellationToken cancellationToken)
    {
        while (steps.Length > 1)
        {
            Step[] half = [.. steps.Take(steps.Length / 2)];
            steps = await RejectionOfAsync(half, cancellationToken).ConfigureAwait(false) is null ? [.. steps.Skip(half.Length)] : half;
        }
        return new CoordinatorException(rejection.Code,
            $"\"{KeyOf(steps[0])}\" was rejected, and no change in its transaction was applied. {rejection.Message}", rejection);
    }

    private static string KeyOf(Step step) => step.Operation.Put?.Key ?? step.Operation.Delete.Key;

    private async Task<bool> IsWholeAsync(long revision, CancellationToken cancellationToken)
    {
        try
        {
            ConfigSnapshot then = await configuration
                .SnapshotAsync(prefix, new ReadOptions { Revision = revision }, cancellationToken).ConfigureAwait(false);
            return ImportPlan.Make(prefix, settings, then.Entries, options.DeletesOthers).IsEmpty;
        }
        // The revision of the import has been compacted, so the result cannot be verified. Return false, so that the
        // next attempt compares with the current state.
        catch (RevisionCompactedException)
        {
            return false;
        }
    }

    private static ImportResult Join(ImportResult? former, ImportResult latest) => former is null ? latest : latest with
    {
        Written = Union(former.Written, latest.Written),
        Deleted = Union(former.Deleted, latest.Deleted),
        Changes = [.. former.Changes.Concat(latest.Changes).GroupBy(change => change.Key)
            .Select(same => same.Last() with { Before = same.First().Before }).OrderBy(change => change.Key, StringComparer.Ordinal)],
        Transactions = former.Transactions + latest.Transactions,
    };

    private static IReadOnlyList<string> Union(IReadOnlyList<string> former, IReadOnlyList<string> latest) =>
        [.. former.Union(latest).Order(StringComparer.Ordinal)];
}
