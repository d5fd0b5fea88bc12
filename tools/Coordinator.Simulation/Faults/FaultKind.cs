namespace Coordinator.Simulation.Faults;

/// <summary>The kinds of faults that can be injected.</summary>
internal enum FaultKind
{
    CrashAtOnce,
    CrashBetweenEffects,
    LongOutage,
    RollingRestart,
    /// <summary>A process pauses while its machine's clock keeps running.</summary>
    Pause,

    /// <summary>A machine sleeps, and its monotonic clock stops too.</summary>
    Suspend,

    /// <summary>
    /// The monotonic clock jumps backward, which never happens on a healthy Linux system. A replica waits until the
    /// clock catches up.
    /// </summary>
    ClockJumpBack,

    /// <summary>The monotonic clock jumps forward, as when a virtual machine is credited with missed time.</summary>
    ClockJumpAhead,

    DuplicateActivation,
    SplitByAge,
    StaleLeader,
    LeaderChurn,
    LeaderLostInSnapshot,
    TailReplacementsLost,
    PartitionSymmetric,
    PartitionOneWay,
    PartitionRing,
    IsolatedLeader,
    CloggedLink,
    NetworkStorm,
    DatabaseOutage,
    DatabaseSlow,
    DatabaseUnsure,
    RowLocked,
    DatabaseRolledBack,
    DatabaseEmptied,
    LeadershipTransfer,
    MembershipChange,
    ClientVanishes,
    CutOffClient,
    ClientSuspended,
    WallClockSet,
    RowAltered,

    /// <summary>
    /// A database is rolled back, because a backup is restored or a lagging standby takes over. The silo is either down
    /// at that time or crashes as a result.
    /// </summary>
    DatabaseBackInTime,

    /// <summary>A database stops responding to all clients for a while and then resumes.</summary>
    DatabaseStalled,

    /// <summary>A fully synchronized standby takes over. The timeline changes, but no data is lost.</summary>
    DatabaseFailedOver,

    /// <summary>A page of a peer's storage becomes unreadable.</summary>
    PageDamaged,

    /// <summary>A silo stops accepting new connections from all or some clients and silos.</summary>
    ConnectionsRefused,

    /// <summary>
    /// A client cancels a write and closes its connection. The canceled write then reaches the server after the
    /// client's next write.
    /// </summary>
    LateWrite,

    /// <summary>
    /// A client cancels a lock downgrade and closes its connection. The canceled downgrade then reaches the server
    /// after the client has reacquired the lock.
    /// </summary>
    LateDowngrade,
}
