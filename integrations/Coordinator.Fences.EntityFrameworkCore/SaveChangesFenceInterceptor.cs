using System.Data.Common;
using System.Runtime.CompilerServices;
using Coordinator.Client;
using Coordinator.Fences.Npgsql;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Storage;
using Npgsql;

namespace Coordinator.Fences.EntityFrameworkCore;

/// <summary>
/// Verifies (asserts) the fencing tokens of the active <see cref="FenceScope"/> instances at the start of the
/// transaction that <c>SaveChanges</c> uses. Invariant: a transaction sends changes only after it has asserted the
/// tokens.
/// </summary>
/// <remarks>
/// If there is no transaction, the interceptor makes Entity Framework Core begin one, and asserts the tokens as soon as
/// that transaction has started. An execution strategy therefore retries the assertion together with the changes. The
/// interceptor does not begin the transaction directly, because retrying strategies would reject such a transaction.
/// The scopes are checked again before each command, because a scope might have begun or ended by then.
/// </remarks>
internal sealed class SaveChangesFenceInterceptor : SaveChangesInterceptor, IDbTransactionInterceptor, IDbCommandInterceptor
{
    public static readonly SaveChangesFenceInterceptor Instance = new();

    // The innermost SaveChanges call that is in progress for each context.
    private readonly ConditionalWeakTable<DbContext, FencedSaveChangesState> _saves = [];

    public override InterceptionResult<int> SavingChanges(DbContextEventData eventData, InterceptionResult<int> result)
    {
        ArgumentNullException.ThrowIfNull(eventData);
        DbContext context = eventData.Context!;
        if (Begin(context) is not { } save || TransactionOf(context) is not { } transaction)
            return result;
        try
        {
            context.Database.OpenConnection();
            try
            {
                save.Begin(transaction);
                Assert(context, save, save.Handles, transaction);
            }
            finally
            {
                context.Database.CloseConnection();
            }
        }
        catch
        {
            End(context);
            throw;
        }
        return result;
    }

    public override async ValueTask<InterceptionResult<int>> SavingChangesAsync(
        DbContextEventData eventData, InterceptionResult<int> result, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(eventData);
        DbContext context = eventData.Context!;
        if (Begin(context) is not { } save || TransactionOf(context) is not { } transaction)
            return result;
        try
        {
            await context.Database.OpenConnectionAsync(cancellationToken).ConfigureAwait(false);
            try
            {
                save.Begin(transaction);
                await AssertAsync(context, save, save.Handles, transaction, cancellationToken).ConfigureAwait(false);
            }
            finally
            {
                await context.Database.CloseConnectionAsync().ConfigureAwait(false);
            }
        }
        catch
        {
            End(context);
            throw;
        }
        return result;
    }

    public DbTransaction TransactionStarted(DbConnection connection, TransactionEndEventData eventData, DbTransaction result)
    {
        if (eventData.Context is not { } context || Find(context) is not { } save)
            return result;
        try
        {
            Assert(context, save, Begin(context, save, result), result);
            return result;
        }
        catch
        {
            // The caller has not received the transaction yet, so dispose it here.
            result.Dispose();
            throw;
        }
    }

    public async ValueTask<DbTransaction> TransactionStartedAsync(
        DbConnection connection, TransactionEndEventData eventData, DbTransaction result, CancellationToken cancellationToken = default)
    {
        if (eventData.Context is not { } context || Find(context) is not { } save)
            return result;
        try
        {
            await AssertAsync(context, save, Begin(context, save, result), result, cancellationToken).ConfigureAwait(false);
            return result;
        }
        catch
        {
            await result.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    public InterceptionResult<DbDataReader> ReaderExecuting(
        DbCommand command, CommandEventData eventData, InterceptionResult<DbDataReader> result)
    {
        if (eventData is { CommandSource: CommandSource.SaveChanges, Context: { } context } && Missing(context) is { Length: > 0 } missing)
            Assert(context, Find(context), missing, RequireTransaction(context));
        return result;
    }

    public async ValueTask<InterceptionResult<DbDataReader>> ReaderExecutingAsync(
        DbCommand command, CommandEventData eventData, InterceptionResult<DbDataReader> result, CancellationToken cancellationToken = default)
    {
        if (eventData is { CommandSource: CommandSource.SaveChanges, Context: { } context } && Missing(context) is { Length: > 0 } missing)
            await AssertAsync(context, Find(context), missing, RequireTransaction(context), cancellationToken).ConfigureAwait(false);
        return result;
    }

    public override int SavedChanges(SaveChangesCompletedEventData eventData, int result)
    {
        End(eventData);
        return result;
    }

    public override ValueTask<int> SavedChangesAsync(
        SaveChangesCompletedEventData eventData, int result, CancellationToken cancellationToken = default)
    {
        End(eventData);
        return ValueTask.FromResult(result);
    }

    public override void SaveChangesFailed(DbContextErrorEventData eventData) => End(eventData);

    public override Task SaveChangesFailedAsync(DbContextErrorEventData eventData, CancellationToken cancellationToken = default)
    {
        End(eventData);
        return Task.CompletedTask;
    }

    public override void SaveChangesCanceled(DbContextEventData eventData) => End(eventData);

    public override Task SaveChangesCanceledAsync(DbContextEventData eventData, CancellationToken cancellationToken = default)
    {
        End(eventData);
        return Task.CompletedTask;
    }

    /// <summary>Records the start of a <c>SaveChanges</c> call.</summary>
    /// <returns>The state of the call, or <see langword="null"/> if there are no fencing tokens to verify.</returns>
    private FencedSaveChangesState? Begin(DbContext context)
    {
        HoldingHandle[] handles = FenceScope.HandlesFor(context);
        FencedSaveChangesState? around = Find(context);
        if (handles.Length == 0 && around is null)
            return null;
        FencedSaveChangesState save = new(handles, context.ContextId, context.Database.AutoTransactionBehavior, around);
        _saves.AddOrUpdate(context, save);
        context.SaveChangesFailed -= EndConflict;
        context.SaveChangesFailed += EndConflict;
        if (handles.Length == 0)
            return null;
        // Force a transaction. Entity Framework Core would otherwise save a single statement without one, and the
        // fencing token must be verified in the same transaction.
        context.Database.AutoTransactionBehavior = AutoTransactionBehavior.Always;
        return save;
    }

    /// <summary>
    /// Associates a newly started transaction with a <c>SaveChanges</c> call. Locks that have since been released are
    /// skipped, because another interceptor might have aborted the call and the transaction might then be unrelated. If
    /// the transaction does belong to the call, a released lock still makes the call's first command fail.
    /// </summary>
    /// <returns>The locks whose fencing tokens must be verified in the transaction.</returns>
    private static HoldingHandle[] Begin(DbContext context, FencedSaveChangesState save, DbTransaction transaction)
    {
        save.Begin(transaction);
        HoldingHandle[] present = FenceScope.HandlesFor(context);
        HoldingHandle[] handles = [.. save.Handles.Where(handle => present.Contains(handle) || handle.IsHeld).Union(present)];
        if (handles.Length == 0)
            context.Database.AutoTransactionBehavior = save.BehaviorBefore;
        return handles;
    }

    /// <summary>
    /// Ends the tracking of a <c>SaveChanges</c> call that failed with a concurrency conflict, because Entity Framework
    /// Core does not report that failure to interceptors.
    /// </summary>
    private void EndConflict(object? context, SaveChangesFailedEventArgs failure)
    {
        if (failure.Exception is DbUpdateConcurrencyException)
            End((DbContext)context!);
    }

    private void End(DbContextEventData eventData) => End(eventData.Context!);

    private void End(DbContext context)
    {
        if (Find(context) is not { } save)
            return;
        context.Database.AutoTransactionBehavior = save.BehaviorBefore;
        if (save.Around is { } around)
        {
            _saves.AddOrUpdate(context, around);
            return;
        }
        _saves.Remove(context);
        context.SaveChangesFailed -= EndConflict;
    }

    private FencedSaveChangesState? Find(DbContext context) =>
        _saves.TryGetValue(context, out FencedSaveChangesState? save) && save.Use == context.ContextId ? save : null;

    private HoldingHandle[] Missing(DbContext context)
    {
        FencedSaveChangesState? save = Find(context);
        HoldingHandle[] handles = [.. (save?.Handles ?? []).Union(FenceScope.HandlesFor(context))];
        return handles.Length > 0 && save is not null && TransactionOf(context) is { } transaction
            ? Array.FindAll(handles, handle => !save.HasAsserted(transaction, handle))
            : handles;
    }

    /// <summary>
    /// Returns the context's own transaction or its System.Transactions transaction, or <see langword="null"/> if
    /// Entity Framework Core will begin one.
    /// </summary>
    public static object? TransactionOf(DbContext context)
    {
        // Other providers, such as the in-memory provider, have no enlistment manager.
        ITransactionEnlistmentManager? around = context.GetService<IDbContextTransactionManager>() as ITransactionEnlistmentManager;
        return context.Database.CurrentTransaction?.GetDbTransaction()
            ?? (object?)around?.EnlistedTransaction ?? around?.CurrentAmbientTransaction;
    }

    private static object RequireTransaction(DbContext context) => TransactionOf(context) ?? throw new InvalidOperationException(
        "Nothing was saved because there is no transaction in which to assert the lock. The fence scope began after SaveChanges, or an interceptor "
            + "changed AutoTransactionBehavior. Begin the scope before SaveChanges, or begin a transaction.");

    private static void Assert(DbContext context, FencedSaveChangesState? save, HoldingHandle[] handles, object transaction)
    {
        foreach (HoldingHandle handle in handles)
        {
            if (InMemoryFences.Of(context) is { } fences)
                fences.Assert(handle);
            else
                AssertionOf(handle, context).Execute(FenceExtensions.ConnectionOf(context.Database), transaction as NpgsqlTransaction);
            save?.Asserted(handle);
        }
    }

    private static async Task AssertAsync(
        DbContext context, FencedSaveChangesState? save, HoldingHandle[] handles, object transaction, CancellationToken cancellationToken)
    {
        foreach (HoldingHandle handle in handles)
        {
            if (InMemoryFences.Of(context) is { } fences)
            {
                fences.Assert(handle);
            }
            else
            {
                await AssertionOf(handle, context)
                    .ExecuteAsync(FenceExtensions.ConnectionOf(context.Database), transaction as NpgsqlTransaction, cancellationToken).ConfigureAwait(false);
            }
            save?.Asserted(handle);
        }
    }

    private static FenceAssertion AssertionOf(HoldingHandle handle, DbContext context) =>
        FenceAssertion.Of(handle) with { Timeout = context.Database.GetCommandTimeout() };
}
