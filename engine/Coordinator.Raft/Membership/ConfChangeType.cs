namespace Coordinator.Raft;

/// <summary>Specifies how a peer's membership changes. The numeric values match etcd's.</summary>
public enum ConfChangeType : byte
{
    /// <summary>The peer becomes a voter.</summary>
    AddNode = 0,
    RemoveNode = 1,

    /// <summary>
    /// The peer's membership does not change. The application uses this to record an update in the log.
    /// </summary>
    UpdateNode = 2,

    /// <summary>The peer becomes a learner, which receives the log but does not count toward a quorum.</summary>
    AddLearnerNode = 3,
}
