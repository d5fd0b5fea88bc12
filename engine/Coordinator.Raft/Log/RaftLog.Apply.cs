namespace Coordinator.Raft.Log;

/// <summary>Hands committed entries to the application and records when they are applied.</summary>
internal sealed partial class RaftLog
{
    /// <summary>
    /// Whether committed entries are ready to be applied. The value is <see langword="false"/> while a snapshot is
    /// pending, because the snapshot must be applied first.
    /// </summary>
    public bool HasEntriesToApply =>
        !Apply.Paused && Unstable.Snapshot is null && Apply.Applying < LastAppliable;

    private long LastAppliable => _entryApplyPolicy switch
    {
        EntryApplyPolicy.WhenStable => Math.Min(Committed, Unstable.First - 1),
        EntryApplyPolicy.MembershipWhenStable => Math.Min(Committed, Unstable.LastBeforeConfChange),
        _ => Committed,
    };

    public EntrySlice EntriesToApply()
    {
        if (!HasEntriesToApply)
        {
            return EntrySlice.Empty;
        }

        Invariant.Require(Apply.Room > 0, $"applying is not paused, but only {Apply.Room} bytes can be handed out");
        return Slice(Apply.Applying + 1, LastAppliable + 1, Apply.Room);
    }

    /// <summary>Records that the result of <see cref="EntriesToApply"/> was handed to the application.</summary>
    public void AcceptApplying(EntrySlice entries)
    {
        if (!entries.IsEmpty)
        {
            Apply.Started(entries, LastAppliable);
        }
    }

    public void AppliedTo(long index, long bytes)
    {
        Invariant.Require(
            index <= Committed && index >= Applied, $"applied {index} is not in [{Applied}, {Committed}]");
        Apply.Finished(index, bytes);
    }
}
