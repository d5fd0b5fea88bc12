namespace Coordinator.Raft.Log;

/// <summary>Specifies which committed entries can be handed to the application.</summary>
internal enum ApplyRule : byte
{
    /// <summary>All committed entries. The application persists entries before it applies them.</summary>
    WhenCommitted,

    /// <summary>Only committed entries that are in local storage.</summary>
    WhenStable,

    /// <summary>
    /// All committed entries, except that a membership change and the entries after it wait until that change is in
    /// local storage.
    /// </summary>
    MembershipWhenStable,
}
