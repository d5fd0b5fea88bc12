namespace Coordinator.Raft.Log;

/// <summary>Specifies which committed entries can be handed to the application.</summary>
internal enum EntryApplyPolicy : byte
{
    /// <summary>
    /// All committed entries can be applied. The application is responsible for persisting the entries before it
    /// applies them.
    /// </summary>
    WhenCommitted,

    /// <summary>A committed entry can be applied only after it is in local storage.</summary>
    WhenStable,

    /// <summary>
    /// All committed entries can be applied, up to the first membership change that is not yet in local storage.
    /// </summary>
    MembershipWhenStable,
}
