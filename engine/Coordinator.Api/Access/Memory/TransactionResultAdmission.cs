using Coordinator.Contracts;
using Coordinator.Peers.Memory;
using Coordinator.Transport.Threads;

namespace Coordinator.Api.Access.Memory;

/// <summary>Delays the transactions that read keys while the results of earlier ones are waiting to be sent.</summary>
/// <remarks>
/// Unlike a query, a transaction cannot be repeated, so its result is charged even if it has no room. A transaction
/// that had to wait reserves the largest result, so that the waiting transactions do not all start together.
/// </remarks>
[RunsOnDedicatedThreads]
internal static class TransactionResultAdmission
{
    public static bool AppliesTo(Transaction? transaction) =>
        transaction is not null && transaction.Then.Concat(transaction.Else).Any(operation => operation.Get is not null);

    /// <summary>Returns the share to which the caller must charge the result, once the transaction can start.</summary>
    public static async Task<ResponseMemoryBudget.Share> AdmitAsync(ResponseMemoryBudget budget, CancellationToken abandoned)
    {
        ResponseMemoryBudget.Share result = budget.Open();
        if (!result.TryReserve(1))
            await result.ReserveAsync(Limits.MaxTransactionResponseBytes, abandoned);

        return result;
    }
}
