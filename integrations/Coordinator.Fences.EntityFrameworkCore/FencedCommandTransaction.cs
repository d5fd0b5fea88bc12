using System.Data;
using Coordinator.Fences.Npgsql;
using Npgsql;

namespace Coordinator.Fences.EntityFrameworkCore;

/// <summary>
/// The transaction that joins a fence assertion with one command that would otherwise run without a transaction.
/// </summary>
/// <remarks>
/// The transaction is begun directly on the connection. Entity Framework Core is unaware of it, so a retrying execution
/// strategy accepts the transaction and retries it together with the command.
/// </remarks>
internal sealed class FencedCommandTransaction(FenceSqlExecutor commands, NpgsqlTransaction transaction)
{
    /// <summary>Begins a transaction.</summary>
    /// <returns>The transaction, or null if the application has already begun one directly on the connection.</returns>
    public static FencedCommandTransaction? TryBegin(FenceSqlExecutor commands)
    {
        try
        {
            // This call performs no I/O, because Npgsql sends BEGIN with the next command.
            return new FencedCommandTransaction(commands, commands.Connection.BeginTransaction());
        }
        // Npgsql has no other way to report an active transaction. If the exception has another cause, the assertion
        // fails, because it requires a transaction.
        catch (InvalidOperationException)
        {
            return null;
        }
    }

    /// <summary>Commits or rolls back the transaction.</summary>
    public async Task EndAsync(bool commits, bool isAsync)
    {
        try
        {
            // Send SQL, because the transaction object throws if the command's own text has ended the transaction. The
            // call is not cancelable, because canceling would hide the outcome.
            await (commands with { IsAsync = isAsync, CancellationToken = CancellationToken.None })
                .RunAsync(FenceSqlExecutor.Sql(commits ? "COMMIT" : "ROLLBACK")).ConfigureAwait(false);
        }
        // PostgreSQL rolls back when a connection is lost. The caller is already reporting the original failure.
        catch (Exception e) when (!commits && e is NpgsqlException or InvalidOperationException && commands.Connection.State != ConnectionState.Open)
        {
            return;
        }
        finally
        {
            await transaction.DisposeAsync().ConfigureAwait(false);
        }
    }
}
