using Coordinator.Client;
using Microsoft.EntityFrameworkCore;

namespace Coordinator.Fences.EntityFrameworkCore;

/// <summary>
/// The state of a <c>SaveChanges</c> call that is presumed to be in progress. The call might already have ended,
/// because Entity Framework Core does not report when another interceptor aborts a call.
/// </summary>
/// <param name="handles">
/// The handles of the scopes in which the call began. If a method returns the save task without awaiting it, the scopes
/// can end before the call ends.
/// </param>
/// <param name="use">Identifies one use of the context, because a pool reuses context instances.</param>
/// <param name="behaviorBefore">
/// The context's transaction behavior before the fence interceptor changed that setting.
/// </param>
/// <param name="around">
/// The outer <c>SaveChanges</c> call if this call is nested, or <see langword="null"/> otherwise. A call is nested when
/// an interceptor of another call starts it.
/// </param>
internal sealed class FencedSaveChangesState(
    HoldingHandle[] handles, DbContextId use, AutoTransactionBehavior behaviorBefore, FencedSaveChangesState? around)
{
    private object? _transaction;
    private HoldingHandle[] _asserted = [];

    public HoldingHandle[] Handles => handles;

    public DbContextId Use => use;

    public AutoTransactionBehavior BehaviorBefore => behaviorBefore;

    public FencedSaveChangesState? Around => around;

    public bool HasAsserted(object transaction, HoldingHandle handle) => transaction.Equals(_transaction) && _asserted.Contains(handle);

    /// <summary>
    /// Starts tracking a transaction, and forgets which fencing tokens were verified in earlier transactions.
    /// </summary>
    /// <param name="transaction">The transaction. A new transaction can reuse the object of an earlier one.</param>
    public void Begin(object transaction) => (_transaction, _asserted) = (transaction, []);

    public void Asserted(HoldingHandle handle) => _asserted = [.. _asserted, handle];
}
