namespace Coordinator.Replica.Failover;

/// <summary>The stored record of a process that can take over a peer in a shared database (safety rule 35).</summary>
/// <param name="Timeline">The timeline on which the host has last checked its count.</param>
/// <param name="Version">Increases with each write by the host itself.</param>
/// <param name="RenewedAt">The database's clock at that write, since 1970.</param>
/// <param name="Count">The number of the host's latest <see cref="HostActivation"/>.</param>
internal sealed record HostRecord(Guid Id, string Name, HostState State, DatabaseTimeline Timeline, long Version, TimeSpan RenewedAt, long Count);

/// <summary>The state of a <see cref="HostRecord"/>. The numbers are stored.</summary>
internal enum HostState
{
    Active = 0,

    /// <summary>Another host has found that the record is no longer renewed.</summary>
    Overdue = 1,

    Stopped = 2,
}

/// <summary>All host records, as one writable database server returned them.</summary>
/// <param name="ServerStart">The start time of the server, which identifies it.</param>
/// <param name="DatabaseTime">The database's clock, since 1970.</param>
internal sealed record HostReading(DatabaseTimeline Timeline, long ServerStart, TimeSpan DatabaseTime, IReadOnlyList<HostRecord> Records);

/// <summary>The writes that follow a <see cref="HostReading"/>. They are valid only on the same server.</summary>
/// <param name="Losses">The losses to report before the records are written.</param>
/// <param name="Overdue">The records to replace, unless their hosts have renewed them.</param>
/// <param name="Obsolete">The records to delete, unless their hosts have renewed them.</param>
internal sealed record HostUpdate(IReadOnlyList<LostActivation> Losses, HostRecord Own, IReadOnlyList<HostRecord> Overdue, IReadOnlyList<HostRecord> Obsolete);
