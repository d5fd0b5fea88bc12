using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>
/// The part of the table that implements the grace period after a restore. Nothing is granted until all former holders
/// must have detected that they lost their locks (safety rule 19). Waiting requests keep their places, and requests
/// that do not wait fail with <c>GrantsHeldBack</c>.
/// </summary>
internal sealed partial class HoldingTable
{
    private HeldBack? _heldBack;

    /// <summary>The log time at which the grace period ends, or 0 if there is none.</summary>
    public long HeldBackUntilUs => _heldBack?.DueUs ?? 0;

    private OperationResult NotGranted =>
        _heldBack is null ? OperationResult.NotAcquired : OperationResult.Rejected(ErrorCode.GrantsHeldBack);

    public void HoldBack(long untilUs)
    {
        _heldBack = new HeldBack { DueUs = untilUs };
        due.Add(_heldBack);
    }

    /// <summary>
    /// Ends the grace period after a restore early. Job deadlines that were based on the original end of the grace
    /// period move earlier too.
    /// </summary>
    public OperationResult EndHoldBack(in ApplyContext context)
    {
        if (_heldBack is not null)
        {
            jobs.ReturnSooner(_heldBack.DueUs, context.LogTimeUs);
            EndHoldBack();
        }
        return OperationResult.Done();
    }

    private void EndHoldBack()
    {
        due.Remove(_heldBack!);
        _heldBack = null;
        foreach (SortedBlocks<string, Resource, OrdinalOrder> resources in _byKind)
        {
            foreach (Resource resource in resources.All())
                Touch(resource);
        }
    }
}

/// <summary>
/// The deadline at which the grace period after a restore ends. Its order relative to other objects with the same
/// deadline does not matter.
/// </summary>
internal sealed class HeldBack() : DueItem(id: 0);
