namespace Coordinator.Raft.Log;

/// <summary>Which committed entries may be handed out for applying.</summary>
internal enum ApplyRule : byte
{
    /// <summary>All committed entries: the application writes first and applies then.</summary>
    WhenCommitted,

    /// <summary>The committed entries that the own storage holds.</summary>
    WhenStable,

    /// <summary>All committed entries, but from the first membership change on only those that the own storage holds.</summary>
    MembershipWhenStable,
}
