using Coordinator.Contracts;
using Coordinator.Replica.State;
using Coordinator.Replica.State.Locks;

namespace Coordinator.Replica.Memory;

/// <summary>The charge that a command would add to the memory budget.</summary>
/// <param name="PeerBytes">The charge for each peer in a process.</param>
/// <param name="SharedBytes">The charge for the keys and values that those peers share.</param>
internal readonly record struct MemoryDemand(MemoryPriority Priority, long PeerBytes, long SharedBytes = 0)
{
    /// <summary>The memory that the budget leaves unused has room for a reason of this length in every grant.</summary>
    private const int ShortReasonLength = 64;

    /// <summary>Returns the demand of a command, or <see langword="null"/> if it passes without room.</summary>
    /// <param name="bytes">The serialized size of the command.</param>
    public static MemoryDemand? Of(Command command, int bytes, CoordinationState state) => command.OperationCase switch
    {
        Command.OperationOneofCase.AcquireLock => OfAcquire(command.AcquireLock, bytes),
        Command.OperationOneofCase.AcquireLease => OfObjects(MemoryPriority.Data, 1, bytes),
        Command.OperationOneofCase.PutJob when !command.PutJob.Unregister || command.PutJob.Disabled => OfObjects(MemoryPriority.Session, 1, bytes),
        Command.OperationOneofCase.ChangeJob when command.ChangeJob.Change == JobChange.RunWithArgument => OfObjects(MemoryPriority.Data, 0, bytes),
        Command.OperationOneofCase.CreateSession =>
            OfObjects(command.Identity is { Operator: true } ? MemoryPriority.Essential : MemoryPriority.Session, 1, bytes),
        Command.OperationOneofCase.Proclaim => OfObjects(MemoryPriority.Essential, 0, bytes),
        Command.OperationOneofCase.RequestRelease when command.RequestRelease is { LostToken: 0, Reason.Length: > ShortReasonLength } =>
            OfReason(command.RequestRelease, bytes, state),
        Command.OperationOneofCase.PutConfig => OfChanges(1, bytes),
        Command.OperationOneofCase.Transaction when Puts(command.Transaction) && command.AuditAction != AuditAction.DropRollout =>
            OfChanges(Math.Max(command.Transaction.Then.Count, command.Transaction.Else.Count), bytes),
        Command.OperationOneofCase.RollBackConfig => OfChanges(1, bytes),
        _ => null,
    };

    public long ChargeFor(int peers) => SharedBytes + (peers * PeerBytes);

    private static MemoryDemand OfAcquire(AcquireLock acquire, int bytes)
    {
        bool keepsWorkRunning = acquire.Kind == HoldingKind.Election || acquire.Run is not null || PartitionLockNames.Includes(acquire.Kind, acquire.Name);
        return OfObjects(keepsWorkRunning ? MemoryPriority.Session : MemoryPriority.Data, 1 + acquire.Also.Count, bytes);
    }

    private static MemoryDemand OfReason(RequestRelease request, int bytes, CoordinationState state)
    {
        int holders = request.Token == 0 && Enum.IsDefined(request.Kind) ? state.Grants.Find(request.Kind, request.Name)?.Holders.Count ?? 0 : 1;
        return new(MemoryPriority.Essential, holders * StateSizeEstimator.MaxMemoryOf(objects: 0, bytes));
    }

    private static MemoryDemand OfObjects(MemoryPriority priority, int objects, int bytes) => new(priority, StateSizeEstimator.MaxMemoryOf(objects, bytes));

    // A replaced value moves to the history, so every put can add its whole size.
    private static MemoryDemand OfChanges(int changes, int bytes) => new(
        MemoryPriority.Essential, changes * StateFootprint.ChangeBytes, HeapShares.SettingsCopies * (bytes + ((long)changes * SettingsSize.KeyBytes)));

    private static bool Puts(Transaction transaction) => transaction.Then.Concat(transaction.Else).Any(operation => operation.Put is not null);
}
