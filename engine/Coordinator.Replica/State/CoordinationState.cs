using System.Buffers;
using Coordinator.Contracts;
using Coordinator.Raft;

namespace Coordinator.Replica.State;

/// <summary>
/// The replicated state of one group: a pure function of the snapshot it began with and the entries applied since.
/// Invariant: replicas that applied the same entries answer the same and have the same snapshot bytes.
/// </summary>
public sealed partial class CoordinationState
{
    /// <summary>By so much the clocks of two silos may differ without anybody having set one.</summary>
    internal const long ClocksDifferMs = 10_000;

    private readonly DueHeap _due = new();
    private readonly StateSize _size = new();
    private StateHash _hash;

    internal CoordinationState(StateSettings settings, GroupMembership membership, StateOrigin origin)
    {
        if (settings.Problem() is { } problem)
            throw new ArgumentException($"The limit {problem} must be at least 1.", nameof(settings));
        Settings = settings;
        Membership = Memberships.Canonical(membership);
        AppliedIndex = origin.Index;
        AppliedTerm = origin.Term;
        LogTimeUs = origin.LogTimeUs;
        UnixMs = origin.UnixMs;
        FeatureLevel = origin.FeatureLevel;
        _hash = new StateHash(origin.Hash);
        Access = new AccessControl(settings.OperatorsAdminister, () => FeatureLevel);
        Sessions = new SessionTable(settings, _due, Quotas, _size);
        Jobs = new JobTable(_due, Quotas, _size);
        Holdings = new HoldingTable(settings, _due, Quotas, _size, Jobs);
        ForcedReleases = new AuditTrail(settings.ForcedReleasesKept);
        Config = new ConfigStore(settings, Quotas, origin.CompactedRevision, origin.Revision);
        ConfigCommands = new ConfigCommands(Config);
    }

    /// <summary>The state at a bootstrap snapshot.</summary>
    /// <param name="baseRevision">The revision to go on from; not 0 in a group that was rebuilt (rule 19).</param>
    /// <param name="featureLevel">All programs of the group have to support it (rule 25).</param>
    public static CoordinationState Create(
        StateSettings settings, GroupMembership membership, long index, Term term, long baseRevision = 0,
        int featureLevel = FeatureLevels.Known)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(featureLevel, FeatureLevels.First);
        ArgumentOutOfRangeException.ThrowIfNegative(index);
        ArgumentOutOfRangeException.ThrowIfNegative(term.Value);
        ArgumentOutOfRangeException.ThrowIfNegative(baseRevision);
        return new CoordinationState(settings, membership, new StateOrigin
        {
            Index = index,
            Term = term,
            CompactedRevision = baseRevision,
            Revision = baseRevision,
            FeatureLevel = featureLevel,
        });
    }

    /// <summary>What a peer has that was just made for a group: it hears all else, the level too, from the others.</summary>
    public static CoordinationState CreateBlank(Guid clusterId, int group, long index = 0, Term term = default) => Create(
        StateSettings.Default,
        new GroupMembership
        {
            ClusterId = clusterId,
            Group = group,
            ConfState = new ConfState(),
            Peers = [],
            NextPeerId = new PeerId(1),
        },
        index,
        term,
        featureLevel: FeatureLevels.First);

    public long AppliedIndex { get; private set; }

    public Term AppliedTerm { get; private set; }

    /// <summary>The group's own clock, microseconds (rule 10).</summary>
    public long LogTimeUs { get; private set; }

    /// <summary>
    /// The time of day at the last entry that told it, by the clock of its leader's silo. People are shown it; nothing is decided by it, as it
    /// may be wrong, and may be set back. 0: nobody has told it.
    /// </summary>
    public long UnixMs { get; private set; }

    /// <summary>The number of the last configuration change.</summary>
    public long Revision => Config.Revision;

    /// <summary>What apply may do; the same on every replica (rule 25).</summary>
    public int FeatureLevel { get; private set; }

    public GroupMembership Membership { get; private set; }

    public StateSettings Settings { get; }

    public int SessionCount => Sessions.Count;

    /// <inheritdoc cref="HoldingTable.HeldCount"/>
    public int HoldingCount => Holdings.HeldCount;

    /// <inheritdoc cref="HoldingTable.HeldBackUntilUs"/>
    public long HeldBackUntilUs => Holdings.HeldBackUntilUs;

    /// <inheritdoc cref="HoldingTable.WaitingCount"/>
    public int WaitingCount => Holdings.WaitingCount;

    /// <summary>How many keys the configuration has now.</summary>
    public int KeyCount => Config.Records.Count;

    /// <summary>What the last <see cref="ContentsHash"/> has walked over; 0: there was none.</summary>
    internal long ComparedBytes { get; private set; }

    /// <inheritdoc cref="ConfigStore.Bytes"/>
    public long ConfigurationBytes => Config.Bytes;

    /// <summary>About what a snapshot of all of it needs. No part of the replicated state.</summary>
    public long Bytes => Config.Bytes + Config.History.Bytes + _size.Bytes;

    /// <summary>
    /// The earliest log time at which a session, a bounded wait, a maximum hold, a lease, a lock delay or the holding
    /// back of grants ends; <see cref="long.MaxValue"/>: none will.
    /// </summary>
    public long NextDueUs => _due.NextDueUs;

    /// <summary>
    /// A hash over all applied entries and what came of them, carried on by snapshots: equal on replicas that applied
    /// the same log to the same end (rule 9). Costs nothing to read.
    /// </summary>
    public ulong Hash => _hash.Value;

    /// <summary>How much the clock has to watch: sessions, waits, holdings, delays, each once.</summary>
    internal int DueCount => _due.Count;

    internal SessionTable Sessions { get; }

    internal HoldingTable Holdings { get; }

    internal JobTable Jobs { get; }

    internal AuditTrail ForcedReleases { get; }

    internal ConfigStore Config { get; }

    private ConfigCommands ConfigCommands { get; }

    /// <summary>Whether it is there and another one's: then it is as if it were not there. One that is not there is nobody's.</summary>
    public bool IsOwnSession(long sessionId, Identity? who) =>
        Sessions.Find(sessionId) is not { } session || Access.IsOwn(session.Owner, who);

    public bool HasSession(long sessionId) => Sessions.Find(sessionId) is not null;

    /// <inheritdoc cref="JobTable.IsEarly"/>
    internal bool IsEarly(Command command, long unixMs) => command.AcquireLock is { Run: not null } acquire
        && Jobs.IsEarly(acquire, unixMs) && !Jobs.IsGoingOn(acquire, out _);

    /// <summary>The latest log time at which a live session or lease is known to have been kept alive; 0: there is none.</summary>
    internal long LastKeptAliveUs() => Math.Max(Sessions.LastKeptAliveUs(), Holdings.LastRenewedUs());

    public bool TryGetSessionTtl(long sessionId, out long ttlUs)
    {
        ttlUs = Sessions.Find(sessionId)?.TtlUs ?? 0;
        return ttlUs != 0;
    }

    /// <param name="nowUs">As for <see cref="Query(Contracts.Query, long)"/>.</param>
    public LongWaits FindLongWaits(long nowUs = 0) => LongWaits.Of(Sessions, Math.Max(nowUs, LogTimeUs));

    /// <inheritdoc cref="ConfigEventPage.Read"/>
    internal ConfigEventPage ReadEvents(
        string key, bool isPrefix, long fromRevision, int bytesMax, bool withPrevious = false) =>
        ConfigEventPage.Read(Config, key, isPrefix, fromRevision, bytesMax, withPrevious);

    /// <summary>Runs a query at <see cref="LogTimeUs"/>.</summary>
    public QueryAnswer Query(Query query) => Query(query, nowUs: 0);

    /// <summary>Answers from this replica's state as it is now. A refusal is an answer with an error code.</summary>
    /// <param name="nowUs">The log time now, where it is known to be later than <see cref="LogTimeUs"/>.</param>
    public QueryAnswer Query(Query query, long nowUs = 0) => StateQueries.Answer(this, query, Math.Max(nowUs, LogTimeUs));

    /// <summary>The same bytes on every replica that applied the same entries.</summary>
    public void WriteSnapshot(IBufferWriter<byte> output) => Freeze().WriteSnapshot(output);

    /// <summary>Returns a hash of the snapshot's bytes. The cost is that of writing a snapshot.</summary>
    public ulong ComputeStateHash() => Freeze().ComputeHash();

    /// <summary>To write the snapshot of now later. Costs a walk over sessions and locks, but not over the configuration.</summary>
    /// <param name="expectedBytes">About so many for sessions and locks.</param>
    public FrozenState Freeze(int expectedBytes = 64 * 1024) => new(this, expectedBytes);

    /// <exception cref="InvalidDataException">The bytes are no snapshot; the message names what is wrong.</exception>
    public static CoordinationState ReadSnapshot(ReadOnlyMemory<byte> data) =>
        StateSnapshot.Read(SnapshotReader.Open(data));

    /// <summary>The membership alone: what comes after it is not read.</summary>
    /// <exception cref="InvalidDataException">The bytes are no snapshot; the message names what is wrong.</exception>
    public static GroupMembership ReadMembership(ReadOnlyMemory<byte> data) =>
        SnapshotHeader.Read(SnapshotReader.Open(data)).Membership;

    /// <summary>So many bytes from a snapshot's beginning say its feature level.</summary>
    public const int FeatureLevelBytes = 3 * sizeof(int);

    /// <summary>As <see cref="ReadFeatureLevel"/>, of a snapshot's first <see cref="FeatureLevelBytes"/>, unverified.</summary>
    public static int PeekFeatureLevel(ReadOnlyMemory<byte> beginning) =>
        SnapshotHeader.ReadFeatureLevel(SnapshotReader.OpenUnverified(beginning));

    /// <summary>
    /// The feature level alone: of a later one nothing else can be read.
    /// </summary>
    /// <exception cref="InvalidDataException">The bytes are no snapshot; the message names what is wrong.</exception>
    public static int ReadFeatureLevel(ReadOnlyMemory<byte> data) =>
        SnapshotHeader.ReadFeatureLevel(SnapshotReader.Open(data));

    /// <summary>
    /// A hash of all that the state holds, <see cref="Hash"/> included (rule 9): unlike that alone it notices contents
    /// that no entry has made. Costs a walk over sessions and locks; the configuration's part is kept up to date.
    /// </summary>
    public ulong ContentsHash()
    {
        var writer = new SnapshotWriter(output: null);
        bool walksOverResults = FeatureLevel < FeatureLevels.ResultsHashedAsStored;
        StateSnapshot.WriteUpToConfig(
            this, writer,
            results =>
            {
                if (walksOverResults)
                    SnapshotSessions.Write(results.Items, writer);
                else
                    writer.Int64((long)results.Hash);
            },
            list => writer.Int64((long)list.Hash));
        writer.Int64((long)Config.ContentsHash);
        writer.Finish();
        ComparedBytes = writer.Length;
        return writer.Hash;
    }
}

/// <summary>Where a state begins: at a group's bootstrap, or at what a snapshot says.</summary>
internal readonly record struct StateOrigin
{
    public required long Index { get; init; }

    public required Term Term { get; init; }

    /// <summary>At first the revision that the group began with: everything up to it is compacted (rule 19).</summary>
    public required long CompactedRevision { get; init; }

    public required long Revision { get; init; }

    public required int FeatureLevel { get; init; }

    public long LogTimeUs { get; init; }

    public long UnixMs { get; init; }

    public ulong Hash { get; init; }
}
