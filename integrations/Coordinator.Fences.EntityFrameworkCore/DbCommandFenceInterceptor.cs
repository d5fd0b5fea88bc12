using System.Data.Common;
using System.Runtime.CompilerServices;
using Coordinator.Client;
using Coordinator.Fences.Npgsql;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Npgsql;

namespace Coordinator.Fences.EntityFrameworkCore;

/// <summary>
/// Fences the writes of a context other than <c>SaveChanges</c>: <c>ExecuteUpdate</c>, <c>ExecuteDelete</c>, raw SQL
/// and queries that write. Invariant: such a command runs in a transaction that has asserted the tokens of all active
/// scopes. If PostgreSQL rejects the command inside a transaction, the tokens are asserted immediately before it.
/// </summary>
/// <remarks>
/// Reads are not fenced, because an assertion is a write that waits for the lock's other transactions. Migrations are
/// not fenced, because they can be the step that installs the fences.
/// </remarks>
internal sealed class DbCommandFenceInterceptor : DbCommandInterceptor
{
    public static readonly DbCommandFenceInterceptor Instance = new();

    // The scopes in which each command was created. If a method returns a task without awaiting it, those scopes can
    // end while the connection opens.
    private readonly ConditionalWeakTable<DbCommand, HoldingHandle[]> _createdUnder = [];
    private readonly ConditionalWeakTable<DbCommand, FencedCommandTransaction> _transactions = [];

    public override DbCommand CommandCreated(CommandEndEventData eventData, DbCommand result)
    {
        // Npgsql reuses command objects.
        _transactions.Remove(result);
        if (HandlesOf(eventData.Context, eventData.CommandSource) is { Length: > 0 } handles)
            _createdUnder.AddOrUpdate(result, handles);
        else
            _createdUnder.Remove(result);
        return result;
    }

    public override InterceptionResult<int> NonQueryExecuting(DbCommand command, CommandEventData eventData, InterceptionResult<int> result) =>
        Fence(command, eventData, result);

    public override InterceptionResult<object> ScalarExecuting(DbCommand command, CommandEventData eventData, InterceptionResult<object> result) =>
        Fence(command, eventData, result);

    public override InterceptionResult<DbDataReader> ReaderExecuting(
        DbCommand command, CommandEventData eventData, InterceptionResult<DbDataReader> result) =>
        Fence(command, eventData, result);

    public override ValueTask<InterceptionResult<int>> NonQueryExecutingAsync(
        DbCommand command, CommandEventData eventData, InterceptionResult<int> result, CancellationToken cancellationToken = default) =>
        FenceAsync(command, eventData, result, cancellationToken);

    public override ValueTask<InterceptionResult<object>> ScalarExecutingAsync(
        DbCommand command, CommandEventData eventData, InterceptionResult<object> result, CancellationToken cancellationToken = default) =>
        FenceAsync(command, eventData, result, cancellationToken);

    public override ValueTask<InterceptionResult<DbDataReader>> ReaderExecutingAsync(
        DbCommand command, CommandEventData eventData, InterceptionResult<DbDataReader> result, CancellationToken cancellationToken = default) =>
        FenceAsync(command, eventData, result, cancellationToken);

    public override int NonQueryExecuted(DbCommand command, CommandExecutedEventData eventData, int result) =>
        Completed(CommitAsync(command, eventData, result));

    public override object? ScalarExecuted(DbCommand command, CommandExecutedEventData eventData, object? result) =>
        Completed(CommitAsync(command, eventData, result));

    public override DbDataReader ReaderExecuted(DbCommand command, CommandExecutedEventData eventData, DbDataReader result) =>
        Take(command) is { } transaction ? new CommitOnCloseDataReader(result, transaction) : result;

    public override ValueTask<int> NonQueryExecutedAsync(
        DbCommand command, CommandExecutedEventData eventData, int result, CancellationToken cancellationToken = default) =>
        CommitAsync(command, eventData, result);

    public override ValueTask<object?> ScalarExecutedAsync(
        DbCommand command, CommandExecutedEventData eventData, object? result, CancellationToken cancellationToken = default) =>
        CommitAsync(command, eventData, result);

    public override ValueTask<DbDataReader> ReaderExecutedAsync(
        DbCommand command, CommandExecutedEventData eventData, DbDataReader result, CancellationToken cancellationToken = default) =>
        ValueTask.FromResult(ReaderExecuted(command, eventData, result));

    public override void CommandFailed(DbCommand command, CommandErrorEventData eventData) =>
        RollBackAsync(command, isAsync: false).GetAwaiter().GetResult();

    public override void CommandCanceled(DbCommand command, CommandEndEventData eventData) =>
        RollBackAsync(command, isAsync: false).GetAwaiter().GetResult();

    public override Task CommandFailedAsync(DbCommand command, CommandErrorEventData eventData, CancellationToken cancellationToken = default) =>
        RollBackAsync(command, isAsync: true);

    public override Task CommandCanceledAsync(DbCommand command, CommandEndEventData eventData, CancellationToken cancellationToken = default) =>
        RollBackAsync(command, isAsync: true);

    private static T Completed<T>(ValueTask<T> task) => task.IsCompletedSuccessfully ? task.Result : task.AsTask().GetAwaiter().GetResult();

    private static HoldingHandle[] HandlesOf(DbContext? context, CommandSource source) =>
        context is null || source is CommandSource.SaveChanges or CommandSource.Migrations ? [] : FenceScope.HandlesFor(context);

    private T Fence<T>(DbCommand command, CommandEventData eventData, T result)
    {
        if (_createdUnder.TryGetValue(command, out _))
            SynchronousFenceCaller.Enter();
        return Completed(FenceAsync(command, eventData, result, CancellationToken.None));
    }

    private async ValueTask<T> FenceAsync<T>(DbCommand command, CommandEventData eventData, T result, CancellationToken cancellationToken)
    {
        HoldingHandle[] handles = HandlesOf(eventData.Context, eventData.CommandSource);
        if (_createdUnder.TryGetValue(command, out HoldingHandle[]? earlier))
            handles = [.. earlier.Union(handles)];
        if (handles.Length == 0 || eventData.Context is not { } context)
            return result;
        SqlCommandTraits effects = SqlCommandTraits.Of(command.CommandText);
        if (InMemoryFences.Of(context) is { } fences)
        {
            if (effects.Writes)
                Array.ForEach(handles, fences.Assert);
            return result;
        }
        // Other providers can read inside a scope. Their writes fail below.
        if (!effects.Writes && context.Database.GetDbConnection() is not NpgsqlConnection)
            return result;
        FenceSqlExecutor commands = new(FenceExtensions.ConnectionOf(context.Database), command.CommandTimeout, eventData.IsAsync, cancellationToken);
        (bool callsWriter, bool endsTransaction) = await SqlRoutineInspector.InspectAsync(commands, effects).ConfigureAwait(false);
        if (!effects.Writes && !callsWriter)
            return result;

        FenceAssertion[] assertions = Array.ConvertAll(handles, FenceAssertion.Of);
        FencedCommandTransaction? own = SaveChangesFenceInterceptor.TransactionOf(context) is null ? FencedCommandTransaction.TryBegin(commands) : null;
        // From here on, CommandFailed or CommandCanceled rolls back after any exception.
        if (own is not null)
            _transactions.AddOrUpdate(command, own);
        if (effects.IsolationLevel is { } level)
            await commands.RunAsync(FenceSqlExecutor.Sql($"SET TRANSACTION ISOLATION LEVEL {level}")).ConfigureAwait(false);
        foreach (FenceAssertion assertion in assertions)
            await assertion.ExecuteAsync(commands, command.Transaction as NpgsqlTransaction).ConfigureAwait(false);
        if (effects.RejectsTransaction || endsTransaction)
            return await CommitAsync(command, eventData, result).ConfigureAwait(false);
        // The transaction becomes the one that the application's own BEGIN would have started.
        if (effects.LeavesTransactionOpen)
            _transactions.Remove(command);
        return result;
    }

    private async ValueTask<T> CommitAsync<T>(DbCommand command, CommandEventData eventData, T result)
    {
        if (Take(command) is { } transaction)
            await transaction.EndAsync(commits: true, eventData.IsAsync).ConfigureAwait(false);
        return result;
    }

    private Task RollBackAsync(DbCommand command, bool isAsync) => Take(command)?.EndAsync(commits: false, isAsync) ?? Task.CompletedTask;

    private FencedCommandTransaction? Take(DbCommand command) =>
        _transactions.TryGetValue(command, out FencedCommandTransaction? transaction) && _transactions.Remove(command) ? transaction : null;
}
