using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>
/// The part of the table that implements the grace period after a restore. Nothing is granted until all former holders
/// must have detected that they lost their locks (safety rule 19). Waiting requests keep their places, and requests
/// that do not wait fail with <c>GrantsHeldBack</c>.
/// </summary>
internal sealed partial class LockTable
{
    private GracePeriodDeadline? _gracePeriodDeadline;

    /// <summary>The log time at which the grace period ends, or 0 if there is none.</summary>
    public long HeldBackUntilUs => _gracePeriodDeadline?.DueUs ?? 0;

    private StoredCommandResult NotGranted =>
        _gracePeriodDeadline is null ? StoredCommandResult.NotAcquired : StoredCommandResult.Rejected(ErrorCode.GrantsHeldBack);

    public void HoldBack(long untilUs)
    {
        _gracePeriodDeadline = new GracePeriodDeadline { DueUs = untilUs };
        due.Add(_gracePeriodDeadline);
    }

    /// <summary>
    /// Ends the grace period after a restore early. Job deadlines that were based on the original end of the grace
    /// period move earlier too.
    /// </summary>
    public StoredCommandResult EndHoldBack(in EntryApplyContext context)
    {
        if (_gracePeriodDeadline is not null)
        {
            jobs.ShortenRegistrationDeadline(_gracePeriodDeadline.DueUs, context.LogTimeUs);
            EndHoldBack();
        }
        return StoredCommandResult.Done();
    }

    private void EndHoldBack()
    {
        due.Remove(_gracePeriodDeadline!);
        _gracePeriodDeadline = null;
        foreach (BlockSortedMap<string, LockResource, OrdinalKeyComparer> resources in _byKind)
        {
            foreach (LockResource resource in resources.All())
                Touch(resource);
        }
    }
}

/// <summary>
/// The deadline at which the grace period after a restore ends. Its order relative to other objects with the same
/// deadline does not matter.
/// </summary>
internal sealed class GracePeriodDeadline() : ExpiringItem(id: 0);
