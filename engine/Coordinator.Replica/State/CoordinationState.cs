using System.Buffers;
using Coordinator.Contracts;
using Coordinator.Raft;
using Coordinator.Replica.State.Access;
using Coordinator.Replica.State.Archive;
using Coordinator.Replica.State.Configuration;
using Coordinator.Replica.State.GracePeriods;
using Coordinator.Replica.State.Jobs;
using Coordinator.Replica.State.Locks;
using Coordinator.Replica.State.Members;
using Coordinator.Replica.State.Sessions;
using Coordinator.Replica.State.Snapshots;

namespace Coordinator.Replica.State;

/// <summary>
/// The replicated state of one group. It is a pure function of its initial snapshot and the entries applied since.
/// Replicas that applied the same entries return the same results and produce the same snapshot bytes.
/// </summary>
internal sealed partial class CoordinationState
{
    /// <summary>
    /// The maximum difference between two silos' clocks that is treated as drift instead of as a clock adjustment.
    /// </summary>
    internal const long ClocksDifferMs = 10_000;

    private readonly DeadlineHeap _deadlines = new();
    private readonly StateSizeEstimator _size = new();
    private StateHash _hash;

    internal CoordinationState(StateSettings settings, GroupMembership membership, InitialStateValues origin)
    {
        if (settings.Problem() is { } problem)
            throw new ArgumentException($"The limit {problem} must be at least 1.", nameof(settings));

        Settings = settings;
        Membership = MembershipNormalizer.Canonical(membership);
        AppliedIndex = origin.Index;
        AppliedTerm = origin.Term;
        LogTimeUs = origin.LogTimeUs;
        UnixMs = origin.UnixMs;
        FeatureLevel = origin.FeatureLevel;
        _hash = new StateHash(origin.Hash);
        Access = new AccessControl(settings.OperatorsAdminister, () => FeatureLevel);
        Sessions = new SessionTable(settings, _deadlines, Quotas, _size);
        Jobs = new JobTable(_deadlines, Quotas, _size, () => FeatureLevel);
        Grants = new LockTable(settings, _deadlines, Quotas, _size, Jobs);
        Grants.Activity.SinceUnixMs = origin.UnixMs;
        ForcedReleases = new ForcedReleaseLog(settings.ForcedReleasesKept);
        Config = new ConfigStore(settings, Quotas, origin.CompactedRevision, origin.Revision);
        ConfigCommands = new ConfigCommands(Config);
    }

    /// <summary>Creates the initial state of a new group.</summary>
    /// <param name="baseRevision">
    /// The revision to continue from. It is nonzero if the group must not reuse earlier revisions, for example after a
    /// restore (safety rule 19).
    /// </param>
    /// <param name="featureLevel">
    /// The feature level, which all members of the group must support (safety rule 25).
    /// </param>
    public static CoordinationState Create(
        StateSettings settings, GroupMembership membership, long index, Term term, long baseRevision = 0,
        int featureLevel = FeatureLevels.Known)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(featureLevel, FeatureLevels.First);
        ArgumentOutOfRangeException.ThrowIfNegative(index);
        ArgumentOutOfRangeException.ThrowIfNegative(term.Value);
        ArgumentOutOfRangeException.ThrowIfNegative(baseRevision);
        return new CoordinationState(settings, membership, new InitialStateValues
        {
            Index = index,
            Term = term,
            CompactedRevision = baseRevision,
            Revision = baseRevision,
            FeatureLevel = featureLevel,
        });
    }

    /// <summary>
    /// Creates the empty state of a peer that was just added to a group. The peer learns everything else, including the
    /// feature level, from the other peers.
    /// </summary>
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

    /// <summary>Gives the initial state of a new cluster the default history retention.</summary>
    internal CoordinationState WithDefaultRetention()
    {
        if (FeatureLevel >= FeatureLevels.SettingsArchive)
            Config.SetRetention(ConfigArchive.DefaultRetentionUs);
        return this;
    }

    /// <summary>The Raft index of the last applied entry.</summary>
    public long AppliedIndex { get; private set; }

    /// <summary>
    /// The index of the last applied entry as callers see it. Fencing tokens, IDs and positions are such indexes.
    /// </summary>
    public long PublicIndex => AppliedIndex + IndexOffset;

    /// <summary>The sum of all jumps of <see cref="PublicIndex"/> (safety rule 19).</summary>
    internal long IndexOffset { get; set; }

    public Term AppliedTerm { get; private set; }

    /// <summary>The group's log time, in microseconds (safety rule 10).</summary>
    public long LogTimeUs { get; private set; }

    /// <summary>
    /// The most recent wall-clock time that a log entry contained, or 0 if no entry has contained a time. The time
    /// comes from the clock of the leader's silo. It is only for display, because that clock can be wrong or be set
    /// back.
    /// </summary>
    public long UnixMs { get; private set; }

    /// <summary>The revision of the last configuration change.</summary>
    public long Revision => Config.Revision;

    /// <summary>
    /// The feature level, which determines how entries are applied. It is the same on every replica (safety rule 25).
    /// </summary>
    public int FeatureLevel { get; private set; }

    public GroupMembership Membership { get; private set; }

    public StateSettings Settings { get; }

    public int SessionCount => Sessions.Count;

    /// <inheritdoc cref="LockTable.HeldCount"/>
    public int GrantCount => Grants.HeldCount;

    /// <inheritdoc cref="LockTable.GracePeriodEndUs"/>
    public long HeldBackUntilUs => Grants.GracePeriodEndUs;

    /// <inheritdoc cref="LockTable.WaitingCount"/>
    public int WaitingCount => Grants.WaitingCount;

    /// <summary>The current number of configuration keys.</summary>
    public int KeyCount => Config.Records.Count;

    /// <summary>
    /// The number of bytes that the last <see cref="ContentsHash"/> call hashed, or 0 if there was no call.
    /// </summary>
    internal long ComparedBytes { get; private set; }

    /// <inheritdoc cref="ConfigStore.Bytes"/>
    public long ConfigurationBytes => Config.Bytes;

    /// <summary>The approximate size of the state and its history. The value is not replicated.</summary>
    public long Bytes => Config.Bytes + Config.Staged.Bytes + Config.History.Bytes + Config.Archive.Versions.Bytes + _size.Bytes + Jobs.Failures.Bytes;

    /// <inheritdoc cref="StateSizeEstimator.MemoryBytes"/>
    internal long MemoryBytes => _size.MemoryBytes;

    /// <summary>
    /// The log time of the next deadline, or <see cref="long.MaxValue"/> if there is none. Sessions, waits with a
    /// timeout, maximum hold times, leases, lock delays and grace periods have deadlines.
    /// </summary>
    public long NextDueUs => _deadlines.NextDueUs;

    /// <summary>
    /// A running hash of all applied log entries and their results. The hash is stored in snapshots. Replicas that
    /// applied the same log up to the same index have the same hash (safety rule 9). Reading this property requires no
    /// computation.
    /// </summary>
    public ulong Hash => _hash.Value;

    /// <summary>The number of items with a deadline, such as sessions, waits, grants and lock delays.</summary>
    internal int DueCount => _deadlines.Count;

    internal SessionTable Sessions { get; }

    internal LockTable Grants { get; }

    internal JobTable Jobs { get; }

    internal ForcedReleaseLog ForcedReleases { get; }

    internal ConfigStore Config { get; }

    internal SkippedIndexes Skipped { get; } = new();

    internal DatabaseRunTable DatabaseRuns { get; } = new();

    /// <summary>The Raft index of the last erasure from <see cref="FeatureLevels.StoragePurges"/> on, or 0.</summary>
    internal long ErasedIndex { get; set; }

    private ConfigCommands ConfigCommands { get; }

    /// <summary>Moves the applied index forward, and changes nothing else that a client can observe.</summary>
    /// <param name="holds">The period that covers the TTLs in the log, which the caller discards.</param>
    internal void SkipTo(long index, GracePeriod holds)
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(index, AppliedIndex);
        Skipped.Add(PublicIndex, index + IndexOffset, holds);
        AppliedIndex = index;
    }

    /// <summary>
    /// Returns whether a caller is allowed to use a session. Returns <see langword="false"/> only if the session exists
    /// and belongs to another identity, in which case the caller must be treated as if the session did not exist.
    /// </summary>
    public bool IsOwnSession(long sessionId, Identity? who) =>
        Sessions.Find(sessionId) is not { } session || Access.IsOwn(session.Owner, who);

    public bool HasSession(long sessionId) => Sessions.Find(sessionId) is not null;

    /// <summary>
    /// Returns whether a command releases a resource that the caller's own session holds and no request waits for.
    /// </summary>
    internal bool IsUncontendedRelease(Command command)
    {
        if (command.ReleaseLock is not { } release || Sessions.Find(command.SessionId) is not { } session)
            return false;

        return Access.IsOwn(session.Owner, command.Identity) && Grants.IsUncontended(session, release);
    }

    /// <inheritdoc cref="LockTable.WouldQueueBehindWaiter"/>
    internal bool WouldQueueBehindWaiter(Command command) =>
        command.AcquireLock is { } acquire && Sessions.Find(command.SessionId) is { } session && Grants.WouldQueueBehindWaiter(session, acquire);

    /// <summary>Returns whether an HTTP caller hands over in the name of a client that does not use HTTP.</summary>
    internal bool IsThirdPartyHandOver(Command command) => command is { HandOver: not null, OverHttp: true }
        && Sessions.Find(command.SessionId) is { } session && (session.IsNative || ClientSessionNonce.IsMarked(session.Nonce));

    /// <inheritdoc cref="JobTable.IsEarly"/>
    internal bool IsEarly(Command command, long unixMs) => command.AcquireLock is { Run: not null } acquire
        && Jobs.IsEarly(acquire, unixMs) && !Jobs.IsRunInProgress(acquire, out _);

    /// <summary>
    /// Returns the latest log time at which a live session or lease was renewed, or 0 if there is none.
    /// </summary>
    internal long LastKeptAliveUs() => Math.Max(Sessions.LastKeptAliveUs(), Grants.LastRenewedUs());

    public bool TryGetSessionTtl(long sessionId, out long ttlUs)
    {
        ttlUs = Sessions.Find(sessionId)?.TtlUs ?? 0;
        return ttlUs != 0;
    }

    /// <summary>Finds the acquire requests that have waited long enough to need an operator's attention.</summary>
    /// <param name="nowUs">The current log time, as in <see cref="Query(Contracts.Query, long)"/>.</param>
    public LongWaits FindLongWaits(long nowUs = 0) => LongWaits.Of(Sessions, Math.Max(nowUs, LogTimeUs));

    /// <inheritdoc cref="ConfigEventPage.Read"/>
    internal ConfigEventPage ReadEvents(
        string key, bool isPrefix, long fromRevision, int maxBytes, bool withPrevious = false) =>
        ConfigEventPage.Read(Config, key, isPrefix, fromRevision, maxBytes, withPrevious);

    /// <summary>Runs a query at <see cref="LogTimeUs"/>.</summary>
    public QueryResponse Query(Query query) => Query(query, nowUs: 0);

    /// <summary>
    /// Runs a query against this replica's current state. A rejected query returns a response with an error code.
    /// </summary>
    /// <param name="nowUs">The current log time, if it is known to be later than <see cref="LogTimeUs"/>.</param>
    public QueryResponse Query(Query query, long nowUs = 0) => StateQueries.Respond(this, query, Math.Max(nowUs, LogTimeUs));

    /// <summary>Writes a snapshot. Replicas that applied the same entries write the same bytes.</summary>
    public void WriteSnapshot(IBufferWriter<byte> output) => Freeze().WriteSnapshot(output);

    /// <summary>The estimated memory of the records that <see cref="TrimRecords.MaxBytes"/> limits.</summary>
    internal long TrimmableBytes => Grants.Ended.MemoryBytes + Jobs.Failures.MemoryBytes;

    /// <inheritdoc cref="StateSizeEstimator.TrimmableRunBytes"/>
    internal long TrimmableRunBytes => _size.TrimmableRunBytes;

    /// <summary>Returns a hash of the snapshot's bytes. The cost is that of writing a snapshot.</summary>
    public ulong ComputeStateHash() => Freeze().ComputeHash();

    /// <summary>
    /// Captures the current state so that its snapshot can be written later. This scans the sessions and locks, but not
    /// the configuration.
    /// </summary>
    public FrozenState Freeze() => new(this);

    /// <summary>Reads a state from a snapshot.</summary>
    /// <exception cref="InvalidDataException">The data is not a valid snapshot.</exception>
    public static CoordinationState ReadSnapshot(ReadOnlyMemory<byte> data) => ReadShared(data, pool: null);

    /// <summary>Reads a state that shares equal records with the other states of a pool.</summary>
    internal static CoordinationState ReadShared(ReadOnlyMemory<byte> data, ConfigRecordPool? pool) =>
        StateSnapshotSerializer.Read(SnapshotReader.Open(data), pool);

    /// <summary>Reads only the membership from a snapshot.</summary>
    /// <exception cref="InvalidDataException">The data is not a valid snapshot.</exception>
    public static GroupMembership ReadMembership(ReadOnlyMemory<byte> data) =>
        SnapshotHeader.Read(SnapshotReader.Open(data)).Membership;

    /// <summary>The number of bytes at the start of a snapshot that are needed to read its feature level.</summary>
    public const int FeatureLevelBytes = 3 * sizeof(int);

    /// <summary>
    /// Reads the feature level from the first <see cref="FeatureLevelBytes"/> bytes of a snapshot. Unlike
    /// <see cref="ReadFeatureLevel"/>, it does not verify the snapshot.
    /// </summary>
    public static int PeekFeatureLevel(ReadOnlyMemory<byte> beginning) =>
        SnapshotHeader.ReadFeatureLevel(SnapshotReader.OpenUnverified(beginning));

    /// <summary>
    /// Reads only the feature level from a snapshot. This also works for a snapshot with a higher feature level than
    /// this version supports.
    /// </summary>
    /// <exception cref="InvalidDataException">The data is not a valid snapshot.</exception>
    public static int ReadFeatureLevel(ReadOnlyMemory<byte> data) =>
        SnapshotHeader.ReadFeatureLevel(SnapshotReader.Open(data));

    /// <summary>Computes a hash of the state's full contents, including <see cref="Hash"/> (safety rule 9).</summary>
    /// <remarks>
    /// Use this method to detect corrupted or tampered contents. <see cref="Hash"/> cannot detect such damage, because
    /// it covers only the applied entries and their results. This method scans the sessions and locks, but uses an
    /// incrementally maintained hash for the configuration.
    /// </remarks>
    public ulong ContentsHash()
    {
        var writer = new SnapshotWriter(output: null);
        bool walksOverResults = FeatureLevel < FeatureLevels.ResultsHashedAsStored;
        StateSnapshotSerializer.WriteUpToConfig(
            this, writer,
            results =>
            {
                if (walksOverResults)
                    SessionSnapshotSection.Write(results.Items, writer);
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

/// <summary>
/// The initial values of a replicated state. The values come either from the creation of a new group or from a
/// snapshot.
/// </summary>
internal readonly record struct InitialStateValues
{
    public required long Index { get; init; }

    public required Term Term { get; init; }

    /// <summary>
    /// The revision up to which the history is compacted. Initially, it is the group's base revision (safety rule 19).
    /// </summary>
    public required long CompactedRevision { get; init; }

    public required long Revision { get; init; }

    public required int FeatureLevel { get; init; }

    public long LogTimeUs { get; init; }

    public long UnixMs { get; init; }

    public ulong Hash { get; init; }
}
