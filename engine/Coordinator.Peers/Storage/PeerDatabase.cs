using System.Collections.Concurrent;
using Coordinator.Grains.Storage;
using Coordinator.Peers.Storage.Connections;
using Coordinator.Peers.Storage.Health;
using Coordinator.Peers.Storage.Log;
using Coordinator.Peers.Storage.Rollbacks;
using Coordinator.Peers.Storage.Rollbacks.Hosts;
using Coordinator.Peers.Storage.Rows;
using Coordinator.Peers.Storage.Schema;
using Coordinator.Peers.Threads;
using Coordinator.Raft;
using Coordinator.Replica.Hosting.Failover.Discontinuities;
using Coordinator.Replica.State.GracePeriods;
using Coordinator.Replica.Storage;
using Microsoft.Extensions.Logging;
using Npgsql;

namespace Coordinator.Peers.Storage;

/// <summary>A PostgreSQL database that stores peers. This type is thread-safe.</summary>
/// <remarks>Invariant: a write is reported as committed only if the server confirmed it unambiguously.</remarks>
internal sealed class PeerDatabase : IAsyncDisposable
{
    private readonly DatabaseConnectionPool _connections;
    private readonly ILogger _log;
    private readonly PostUpgradeSchemaMigrator _schema;
    private readonly PeerActivationStore _activations;
    private readonly PeerDatabaseOptions _options;
    private readonly DatabaseHealthMonitor _monitor;
    private readonly IdleDatabasePinger _pinger;
    private readonly ConcurrentDictionary<object, bool> _runningPeers = [];
    private BatchingPeerWriter _writer;
    private PeerEpochReader _epochs;

    private PeerDatabase(DatabaseConnectionPool connections, PeerDatabaseOptions options, int schemaVersion, ILogger log)
    {
        _connections = connections;
        _options = options;
        _log = log;
        _schema = new PostUpgradeSchemaMigrator(connections, schemaVersion, log);
        _activations = new PeerActivationStore(connections, _schema, log);
        _writer = new BatchingPeerWriter(connections, options, Threads, log);
        _epochs = new PeerEpochReader(connections, Threads, log);
        Identity = new DatabaseIdentityMonitor(() => ReadMomentAsync(CancellationToken.None));
        _monitor = new DatabaseHealthMonitor(connections, options, health => HealthChanged?.Invoke(health), Identity.Refresh, log);
        _pinger = new IdleDatabasePinger(connections, _monitor, () => !_runningPeers.IsEmpty, log);
    }

    /// <summary>Occurs on the health check loop when the result of a check differs from the previous result.</summary>
    public event Action<DatabaseHealth>? HealthChanged;

    public DatabaseHealth Health => _connections.RecentRejection is null && Outage.Description is null
        ? (_connections.SlowDatabaseDetector.Description is { } slowness ? _monitor.Health with { Slowness = slowness } : _monitor.Health)
        : _monitor.Health with
        {
            RecentRejection = _connections.RecentRejection,
            Outage = Outage.Description is null ? null : Outage.Problem,
            Available = Outage.Description is null,
        };

    /// <summary>Whether the database has no outage, and no requested health check is overdue.</summary>
    internal bool IsResponsive => Outage.Description is null && !_monitor.IsOverdue;

    /// <inheritdoc cref="DatabaseConnectionPool.IsLocal"/>
    internal bool? IsLocal => _connections.IsLocal;

    internal DatabaseIdentityMonitor Identity { get; }

    internal DatabaseOutageTracker Outage => _connections.Outage;

    /// <summary>The threads that run this database's writes and epoch reads, and the loops of its peers.</summary>
    internal PeerThreads Threads { get; } = new();

    /// <inheritdoc cref="PostgresSessionConfigurator.ReadServerStartAsync"/>
    internal Task<long> ReadServerStartAsync(CancellationToken cancellationToken) =>
        _connections.UseAsync(PostgresSessionConfigurator.ReadServerStartAsync, cancellationToken);

    /// <summary>Creates the tables again if the database was emptied while it was open.</summary>
    internal Task EnsureSchemaAsync(CancellationToken cancellationToken) =>
        _connections.UseAsync(connection => SchemaMigrator.MigrateAsync(connection, SchemaMigrations.Steps), cancellationToken);

    /// <summary>Connects to the database, rejects unsafe settings (safety rule 7) and migrates the schema.</summary>
    /// <exception cref="DatabaseRefusedException">
    /// The settings are unsafe, the schema is too new, or the server rejected the connection.
    /// </exception>
    /// <exception cref="Npgsql.NpgsqlException">The server did not respond within the open timeout.</exception>
    public static async Task<PeerDatabase> OpenAsync(
        PeerDatabaseOptions options, TimeProvider time, ILoggerFactory logs, CancellationToken cancellationToken)
    {
        options.Validate();
        ILogger log = logs.CreateLogger(StorageLogMessages.Category);
        DatabaseConnectionPool connections = options.Connections ?? new DatabaseConnectionPool(options, time);
        try
        {
            int schemaVersion = await DatabaseOpener.MigrateAsync(connections, options, log, cancellationToken);
            return new PeerDatabase(connections, options, schemaVersion, log);
        }
        catch when (options.Connections is null)
        {
            await connections.DisposeAsync();
            throw;
        }
    }

    /// <summary>
    /// Reads the stored cluster, or returns <see langword="null"/> if none was bootstrapped in this database.
    /// </summary>
    /// <exception cref="CorruptRowException">The cluster row or a peer's identity is corrupt.</exception>
    public Task<StoredCluster?> ReadClusterAsync(CancellationToken cancellationToken) =>
        _connections.UseAsync(ClusterBootstrapStore.ReadAsync, cancellationToken);

    /// <summary>
    /// Writes the cluster and its peers in one transaction (safety rule 1). After any exception that is not listed
    /// here, the transaction may have committed, so read the cluster again.
    /// </summary>
    /// <param name="restored">
    /// The description of the restored snapshots that <see cref="ReadRestoredAsync"/> later returns, or
    /// <see langword="null"/> for an empty cluster.
    /// </param>
    /// <exception cref="AlreadyBootstrappedException">
    /// The database already contains a cluster or a peer. Nothing was changed.
    /// </exception>
    public async Task BootstrapAsync(
        Guid clusterId, int groups, IReadOnlyList<NewPeer> peers, CancellationToken cancellationToken, byte[]? restored = null)
    {
        await _connections.UseAsync(
            async connection =>
            {
                await ClusterBootstrapStore.BootstrapAsync(connection, clusterId, groups, peers, silo: null, restored);
                return true;
            },
            cancellationToken,
            peers.Sum(peer => (long)peer.SnapshotData.Length));
        StorageLogMessages.Bootstrapped(_log, clusterId, peers.Count);
    }

    /// <summary>Returns the later of this machine's time and the PostgreSQL server's time.</summary>
    internal async Task<DateTimeOffset> ReadLatestTimeAsync(CancellationToken cancellationToken) => (await ReadClocksAsync(cancellationToken)).Max();

    /// <summary>Returns the earlier of this machine's time and the PostgreSQL server's time.</summary>
    internal async Task<DateTimeOffset> ReadEarliestTimeAsync(CancellationToken cancellationToken) => (await ReadClocksAsync(cancellationToken)).Min();

    /// <inheritdoc cref="RecoveryClockReader.ReadAsync"/>
    internal Task<Contracts.ReportClocks> ReadRecoveryClocksAsync(long recoveryIndex, CancellationToken cancellationToken) =>
        _connections.UseAsync(connection => RecoveryClockReader.ReadAsync(connection, recoveryIndex), cancellationToken);

    private Task<DateTimeOffset[]> ReadClocksAsync(CancellationToken cancellationToken) => _connections.UseAsync(
        async connection => new[] { await connection.ReadClockAsync(), _connections.Time.GetUtcNow() }, cancellationToken);

    /// <summary>
    /// Returns the description of the restored snapshots that was passed to <see cref="BootstrapAsync"/>, or
    /// <see langword="null"/> if there is no restored cluster.
    /// </summary>
    /// <exception cref="CorruptRowException">The row is corrupt.</exception>
    internal Task<byte[]?> ReadRestoredAsync(CancellationToken cancellationToken) =>
        _connections.UseAsync(RestoreRecordStore.ReadAsync, cancellationToken);

    /// <summary>Returns a peer's storage ID, or <see langword="null"/> if the peer has no row.</summary>
    /// <exception cref="CorruptRowException">The peer's identity is corrupt.</exception>
    internal Task<Guid?> FindPeerAsync(PeerKey key, CancellationToken cancellationToken) =>
        _connections.UseAsync(connection => ClusterBootstrapStore.FindPeerAsync(connection, key), cancellationToken);

    /// <summary>Claims the database for a silo unless it already has an owner.</summary>
    /// <returns>
    /// The owning silo, or <see langword="null"/> if the database contains a cluster but belongs to no silo.
    /// </returns>
    /// <exception cref="CorruptRowException">The silo row is corrupt.</exception>
    internal Task<StoredSilo?> ClaimForSiloAsync(string siloId, CancellationToken cancellationToken) =>
        _connections.UseAsync(connection => DatabaseOwnerStore.ClaimAsync(connection, siloId), cancellationToken);

    /// <summary>Returns the silo that owns the database, or <see langword="null"/> if there is none.</summary>
    internal Task<StoredSilo?> ReadSiloAsync(CancellationToken cancellationToken) =>
        _connections.UseAsync(DatabaseOwnerStore.ReadAsync, cancellationToken);

    /// <summary>
    /// Returns whether the database contains peers and no peer has advanced beyond the initial Raft term.
    /// </summary>
    internal Task<bool> IsUntouchedAsync(Term first, CancellationToken cancellationToken) =>
        _connections.UseAsync(connection => ClusterBootstrapStore.IsUntouchedAsync(connection, first), cancellationToken);

    /// <summary>
    /// Writes a silo's initial peers, one per group, as <see cref="BootstrapAsync"/> does. The silo's bootstrap record
    /// is stored in the same transaction.
    /// </summary>
    internal async Task BootstrapSiloAsync(
        Guid clusterId, IReadOnlyList<NewPeer> peers, StoredSilo silo, CancellationToken cancellationToken)
    {
        await _connections.UseAsync(
            async connection =>
            {
                await ClusterBootstrapStore.BootstrapAsync(connection, clusterId, groups: peers.Count, peers, silo);
                return true;
            },
            cancellationToken,
            peers.Sum(peer => (long)peer.SnapshotData.Length));
        StorageLogMessages.Bootstrapped(_log, clusterId, peers.Count);
    }

    /// <summary>
    /// Writes the rows of a new, empty peer (safety rule 1). After any exception that is not listed here, the write may
    /// have committed, so retry with the same <paramref name="storageId"/>.
    /// </summary>
    /// <param name="storageId">The random storage ID, as listed in the replicated membership.</param>
    /// <param name="blankSnapshot">An empty state, which is stored at index 0 and term 0.</param>
    /// <exception cref="PeerExistsException">The peer already has a row. Nothing was changed.</exception>
    public Task AddPeerAsync(
        PeerKey key, Guid storageId, ReadOnlyMemory<byte> blankSnapshot, CancellationToken cancellationToken) =>
        AddPeerAsync(key, storageId, blankSnapshot, addition: null, cancellationToken);

    /// <summary>Writes the rows of a new peer together with related records.</summary>
    /// <param name="addition">The record of why the peer is added, or <see langword="null"/> to store none.</param>
    /// <param name="joins">
    /// The cluster that this silo's database joins in the same transaction, or <see langword="null"/> if it already
    /// belongs to the cluster.
    /// </param>
    internal async Task AddPeerAsync(
        PeerKey key, Guid storageId, ReadOnlyMemory<byte> blankSnapshot, PeerAddition? addition,
        CancellationToken cancellationToken, ClusterJoinRecord? joins = null)
    {
        var peer = new NewPeer(key, storageId, default, SnapshotIndex: 0, SnapshotTerm: default, blankSnapshot);
        await _connections.UseAsync(connection => PeerRowStore.AddAsync(connection, peer, addition, joins), cancellationToken);
        StorageLogMessages.PeerAdded(_log, key, storageId);
    }

    /// <summary>Records why a peer was added, for a peer whose rows exist without such a record.</summary>
    internal Task WriteAdditionAsync(PeerAddition addition, CancellationToken cancellationToken) => _connections.UseAsync(
        async connection =>
        {
            await PeerAdditionStore.WriteAsync(connection, addition);
            return true;
        },
        cancellationToken);

    /// <summary>
    /// Returns all recorded peer additions of a group, regardless of their outcome, sorted by peer ID.
    /// </summary>
    internal Task<IReadOnlyList<PeerAddition>> ReadAdditionsAsync(int group, CancellationToken cancellationToken) =>
        _connections.UseAsync(connection => PeerAdditionStore.ReadAsync(connection, group), cancellationToken);

    /// <summary>Returns all recorded peer additions of all groups, regardless of their outcome.</summary>
    internal Task<IReadOnlyList<PeerAddition>> ReadAdditionsAsync(CancellationToken cancellationToken) =>
        _connections.UseAsync(connection => PeerAdditionStore.ReadAsync(connection, group: null), cancellationToken);

    /// <summary>
    /// Deletes all data of a peer that has left its group. The peer's ID is never reused (safety rule 1). This method
    /// is idempotent, so retry it after an exception. Rows on a corrupt page cannot be deleted, but they are never read
    /// once the peer's row is gone.
    /// </summary>
    /// <param name="storageId">
    /// The storage ID of the removed peer. The method checks this ID to avoid deleting a different peer that has the
    /// same peer ID in this database.
    /// </param>
    /// <returns>
    /// <see langword="false"/> if the row belongs to a different peer, in which case nothing was changed.
    /// </returns>
    public async Task<bool> RemovePeerAsync(PeerKey key, Guid storageId, CancellationToken cancellationToken)
    {
        try
        {
            long bytes = await _connections.UseAsync(connection => PeerRowStore.ReadBytesAsync(connection, key), cancellationToken);
            bool isRemoved = await _connections.UseAsync(
                connection => PeerRowStore.RemoveAsync(connection, key, storageId), cancellationToken, bytes);
            if (isRemoved)
                StorageLogMessages.PeerRemoved(_log, key);
            return isRemoved;
        }
        catch (Exception e) when (CorruptionDetector.Describe(e) is { } damage)
        {
            bool isRemoved = await _connections.UseAsync(
                connection => PeerRowStore.RemoveRowAsync(connection, key, storageId), cancellationToken);
            if (isRemoved)
                StorageLogMessages.PeerRemovedInPart(_log, key, damage);
            return isRemoved;
        }
    }

    /// <summary>
    /// Replaces a group's stored data with the new state that was created to recover from data loss. After a database
    /// failure the write may have committed, so load the peer again.
    /// </summary>
    /// <inheritdoc cref="DataLossRecoveryStore.ReplaceAsync"/>
    internal Task<bool> RenewPeersAsync(
        PeerKey activated, IReadOnlyList<LoadedPeer> before, IReadOnlyList<NewPeer> renewed, CancellationToken cancellationToken) => _connections.UseAsync(
        connection => DataLossRecoveryStore.ReplaceAsync(connection, activated, before, renewed), cancellationToken,
        renewed.Sum(peer => (long)peer.SnapshotData.Length));

    /// <inheritdoc cref="UnprovenDamageMonitor.TryUpdateAsync"/>
    internal Task<long?> TryUpdatePeerAsync(PeerKey key, CancellationToken cancellationToken) =>
        _connections.UseAsync(connection => UnprovenDamageMonitor.TryUpdateAsync(connection, key), cancellationToken);

    /// <summary>Loads a peer without taking it over, provided that its row has the given epoch.</summary>
    internal async Task<ActivationResult> ReadPeerAsync(PeerKey key, long epoch, CancellationToken cancellationToken)
    {
        try
        {
            long bytes = await _connections.UseAsync(connection => PeerRowStore.ReadBytesAsync(connection, key), cancellationToken);
            return await _connections.UseAsync(connection => PeerLoader.LoadAsync(connection, key, epoch), cancellationToken, bytes);
        }
        catch (CorruptRowException e)
        {
            return new ActivationResult.Corrupt(e.Row);
        }
    }

    internal Task<DatabaseMoment> ReadMomentAsync(CancellationToken cancellationToken) => _connections.UseAsync(
        async connection =>
            await WalPositionReader.ReadMomentAsync(connection) with { Origin = await DatabaseCopyDetector.ReadAsync(connection) }, cancellationToken);

    internal Task<Guid?> ReadClusterIdAsync(CancellationToken cancellationToken) => _connections.UseAsync(ClusterBootstrapStore.ReadIdAsync, cancellationToken);

    internal Task<DatabasePositions> ReadPositionsAsync(int? group, CancellationToken cancellationToken) =>
        _connections.UseAsync(connection => DatabasePositions.ReadAsync(connection, group), cancellationToken);

    /// <inheritdoc cref="DatabaseCopyDetector.WasUpgradedAsync"/>
    internal Task<bool> WasUpgradedAsync(CancellationToken cancellationToken) =>
        _connections.UseAsync(DatabaseCopyDetector.WasUpgradedAsync, cancellationToken);

    /// <inheritdoc cref="DatabaseCopyDetector.IsUnusedRestoreAsync"/>
    internal Task<bool> IsUnusedRestoreAsync(PeerKey key, CancellationToken cancellationToken) =>
        _connections.UseAsync(connection => DatabaseCopyDetector.IsUnusedRestoreAsync(connection, key), cancellationToken);

    /// <inheritdoc cref="LostActivationStore.ReadAsync"/>
    internal Task<GracePeriod?> ReadLostActivationsAsync(Guid storageId, CancellationToken cancellationToken) =>
        _connections.UseAsync(connection => LostActivationStore.ReadAsync(connection, storageId), cancellationToken);

    /// <inheritdoc cref="LostActivationStore.DeleteAsync"/>
    internal Task DeleteLostActivationsAsync(IEnumerable<Guid> storageIds, CancellationToken cancellationToken) =>
        _connections.UseAsync(connection => LostActivationStore.DeleteAsync(connection, storageIds), cancellationToken);

    /// <inheritdoc cref="VerifiedRunStore.ReadAsync"/>
    internal Task<VerifiedRun?> ReadVerifiedRunAsync(Guid storageId, CancellationToken cancellationToken) =>
        _connections.UseAsync(connection => VerifiedRunStore.ReadAsync(connection, storageId), cancellationToken);

    internal Task WriteVerifiedRunAsync(Guid storageId, VerifiedRun run, CancellationToken cancellationToken) =>
        _connections.UseAsync(connection => VerifiedRunStore.WriteAsync(connection, storageId, run), cancellationToken);

    internal Task DeleteVerifiedRunAsync(Guid storageId, CancellationToken cancellationToken) =>
        _connections.UseAsync(connection => VerifiedRunStore.DeleteAsync(connection, storageId), cancellationToken);

    /// <summary>Takes over the peer from any previous activation (safety rule 2).</summary>
    public Task<ActivationResult> ActivateAsync(PeerKey key, string owner, CancellationToken cancellationToken) =>
        ActivateAsync(key, owner, reached: default, cancellationToken);

    /// <summary>Takes over the peer, unless its row is behind <paramref name="reached"/> only in its epoch.</summary>
    internal Task<ActivationResult> ActivateAsync(PeerKey key, string owner, StorageMark reached, CancellationToken cancellationToken)
    {
        // Nothing uses these connections while no peer of this database runs here, so their loss goes unnoticed.
        // Running peers detect it themselves. Replacing their connection here would make all of them reactivate.
        if (_runningPeers.IsEmpty)
        {
            _writer.DropLostConnection();
            _epochs.DropLostConnection();
        }
        return _activations.ActivateAsync(key, owner, reached, cancellationToken);
    }

    /// <summary>
    /// Activates the peer again with a new epoch after a write had an unknown outcome, unless another activation has
    /// taken over (safety rule 4). The loaded state shows whether that write committed. If the result is
    /// <c>Unavailable</c>, retry with the same arguments.
    /// </summary>
    /// <param name="epoch">The current epoch of this activation.</param>
    /// <param name="acknowledgedWriteSeq">
    /// The sequence number of the last committed write, or the number that was loaded if this activation has not
    /// written yet.
    /// </param>
    public Task<ActivationResult> ReactivateAsync(
        PeerKey key, long epoch, long acknowledgedWriteSeq, string owner, CancellationToken cancellationToken) =>
        _activations.ReactivateAsync(key, epoch, acknowledgedWriteSeq, owner, cancellationToken);

    /// <summary>
    /// Stores a write, batched with the writes of other peers into one statement (safety rule 3). The write is never
    /// canceled, and database failures are returned as outcomes.
    /// </summary>
    /// <exception cref="InvalidOperationException">The peer already has a write in flight.</exception>
    /// <exception cref="ArgumentException">The write is inconsistent.</exception>
    public Task<WriteOutcome> WriteAsync(PeerWrite write) => _writer.WriteAsync(write, ended: null);

    /// <inheritdoc cref="WriteAsync(PeerWrite)"/>
    /// <param name="ended">
    /// Receives the outcome before the task completes, without the thread pool. It must neither block nor throw.
    /// </param>
    internal Task WriteAsync(PeerWrite write, Action<WriteOutcome> ended, FailoverGuard? failovers = null) => _writer.WriteAsync(write, ended, failovers);

    /// <inheritdoc cref="BatchingPeerWriter.RunBetweenWrites"/>
    internal T RunBetweenWrites<T>(Func<NpgsqlConnection, T> command) => _writer.RunBetweenWrites(command);

    /// <summary>
    /// Writes one snapshot chunk. The write is idempotent and does not check that this activation still owns the peer
    /// (safety rule 8). Returns <see langword="false"/> if the chunk may not be durable, in which case the caller
    /// should retry.
    /// </summary>
    /// <param name="chunk">The zero-based chunk number.</param>
    /// <param name="data">At most <see cref="SnapshotPointer.ChunkBytes"/> bytes and a 16-byte header.</param>
    public async Task<bool> WriteSnapshotChunkAsync(
        PeerKey key, long epoch, long snapshotId, int chunk, ReadOnlyMemory<byte> data,
        CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(data.Length, SnapshotChunkCodec.MaxRowBytes);
        ArgumentOutOfRangeException.ThrowIfNegative(chunk);
        try
        {
            return await _connections.UseAsync(
                connection => SnapshotChunkStore.WriteAsync(connection, key, epoch, snapshotId, chunk, data),
                cancellationToken);
        }
        catch (Exception e) when (DatabaseConnectionPool.IsFault(e))
        {
            if (_connections.Outage.ShouldLogFailure(_log, e, nameof(StorageLogMessages.ChunkNotWritten)))
                StorageLogMessages.ChunkNotWritten(_log, key, snapshotId, chunk, e.Message);
            return false;
        }
    }

    /// <summary>
    /// Deletes snapshot chunks that can no longer be used, including those of removed peers. Three snapshots are kept:
    /// <paramref name="keep"/>, the snapshot that the peer's row references, and any snapshot that the current
    /// activation is still writing. A database failure is logged, and the next call deletes the remainder.
    /// </summary>
    public Task DeleteSnapshotsExceptAsync(PeerKey key, SnapshotPointer keep, CancellationToken cancellationToken) =>
        TryDeleteSnapshotsExceptAsync(key, keep, cancellationToken);

    internal async Task<bool> TryDeleteSnapshotsExceptAsync(PeerKey key, SnapshotPointer keep, CancellationToken cancellationToken)
    {
        try
        {
            while (await _connections.UseAsync(
                connection => SnapshotChunkStore.DeleteGarbageAsync(connection, key, keep), cancellationToken))
            {
            }

            while (await _connections.UseAsync(SnapshotChunkStore.DeleteOrphanedAsync, cancellationToken))
            {
            }

            return true;
        }
        catch (Exception e) when (DatabaseConnectionPool.IsFault(e))
        {
            if (_connections.Outage.ShouldLogFailure(_log, e, nameof(StorageLogMessages.GarbageNotDeleted)))
                StorageLogMessages.GarbageNotDeleted(_log, key, e.Message);
            return false;
        }
    }

    /// <summary>
    /// Reads a peer's epoch with a SELECT that starts after this call and is shared by all waiting callers (safety
    /// rule 6). Returns <see langword="null"/> if the database is unavailable.
    /// </summary>
    /// <param name="ended">
    /// Receives the result before the task completes, without the thread pool. It must neither block nor throw.
    /// </param>
    internal Task<EpochReading?> ReadEpochAsync(PeerKey key, Action<EpochReading?>? ended = null) => _epochs.ReadAsync(key, ended);

    /// <inheritdoc cref="DatabaseHealthMonitor.RequestCheck"/>
    internal void RequestCheck() => _monitor.RequestCheck();

    /// <inheritdoc cref="DatabaseConnectionPool.RunInBackground"/>
    internal Task RunInBackground(Func<Task> work) => _connections.RunInBackground(work);

    /// <summary>Records that a peer uses the connections for writes and epoch reads.</summary>
    internal void AddRunningPeer(object peer) => _runningPeers[peer] = true;

    internal void RemoveRunningPeer(object peer) => _runningPeers.TryRemove(peer, out _);

    /// <summary>Starts opening the connection for epoch reads, unless it is open.</summary>
    internal void ConnectForEpochReads(PeerKey key) => _epochs.Connect(key);

    /// <summary>
    /// Closes the connections for writes and epoch reads after the last local peer has stopped. A peer that starts
    /// concurrently can see one failed write or read, which it treats like a broken connection.
    /// </summary>
    internal async Task CloseIdleAsync()
    {
        await Interlocked.Exchange(ref _writer, new BatchingPeerWriter(_connections, _options, Threads, _log)).DisposeAsync();
        await Interlocked.Exchange(ref _epochs, new PeerEpochReader(_connections, Threads, _log)).DisposeAsync();
        _connections.CloseIdle();
    }

    /// <summary>Completes the queued writes and closes the database. Later writes fail.</summary>
    public async ValueTask DisposeAsync()
    {
        _schema.Dispose();
        await _pinger.DisposeAsync();
        await _monitor.DisposeAsync();
        await _writer.DisposeAsync();
        await _epochs.DisposeAsync();
        Threads.Dispose();
        if (_options.Connections is null)
            await _connections.DisposeAsync();
    }
}
