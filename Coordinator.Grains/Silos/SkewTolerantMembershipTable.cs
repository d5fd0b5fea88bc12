using Coordinator.Grains.Membership;
using Orleans;
using Orleans.Runtime;

namespace Coordinator.Grains.Silos;

/// <summary>
/// Wraps the application's Orleans membership table so that clock skew cannot cause silos to be declared dead. All
/// reads and writes pass through <see cref="MembershipHeartbeats"/>.
/// </summary>
/// <remarks>
/// Invariant: this class stores the same rows as an ordinary silo, with two exceptions. A process identifier is
/// appended to the host name. If a row has more votes than are required to declare the silo dead, the extra votes are
/// omitted.
/// </remarks>
/// <param name="votesForDeath">The number of votes that declare a silo dead.</param>
internal sealed class SkewTolerantMembershipTable(
    IMembershipTable table, MembershipRollbackRepairer rollback, MembershipHeartbeats heartbeats, ILocalSiloDetails own, int votesForDeath)
    : IMembershipTable
{
    private volatile MembershipTableData _lastRead = new(new TableVersion(0, "0"));

    /// <summary>
    /// Canceled when the database has lost the cluster and the silo must stop. Reads then return the last result, and
    /// writes are discarded. Otherwise, Orleans would try for a minute to record the shutdown.
    /// </summary>
    public CancellationToken Detached { get; set; }

    /// <summary>
    /// The timeout that this silo announces if the <see cref="FailureDetector"/> writes its heartbeats. Orleans' own
    /// heartbeats are then discarded.
    /// </summary>
    public TimeSpan? HeartbeatTimeout { get; set; }

    /// <summary>Called after each successful read of the table.</summary>
    public Action? Responded { get; set; }

    public Task InitializeMembershipTableAsync(bool tryInitTableVersion, CancellationToken cancellationToken) =>
        table.InitializeMembershipTableAsync(tryInitTableVersion, cancellationToken);

    public Task DeleteMembershipTableEntriesAsync(string clusterId, CancellationToken cancellationToken) =>
        table.DeleteMembershipTableEntriesAsync(clusterId, cancellationToken);

    public Task CleanupDefunctSiloEntriesAsync(DateTimeOffset beforeDate, CancellationToken cancellationToken) =>
        table.CleanupDefunctSiloEntriesAsync(beforeDate, cancellationToken);

    public async Task<MembershipTableData> ReadRowAsync(SiloAddress key, CancellationToken cancellationToken) =>
        Report(await table.ReadRowAsync(key, cancellationToken), isWhole: false);

    public Task<MembershipTableData> ReadAllAsync(CancellationToken cancellationToken) => ReadWithAsync(table.ReadAllAsync, cancellationToken);

    public Task<bool> InsertRowAsync(MembershipEntry entry, TableVersion tableVersion, CancellationToken cancellationToken) =>
        Detached.IsCancellationRequested ? Task.FromResult(true)
        : table.InsertRowAsync(MembershipHeartbeats.Mark(entry, HeartbeatTimeout), tableVersion, cancellationToken);

    public Task<bool> UpdateRowAsync(
        MembershipEntry entry, string etag, TableVersion tableVersion, CancellationToken cancellationToken) =>
        Detached.IsCancellationRequested ? Task.FromResult(true)
        : table.UpdateRowAsync(heartbeats.Restore(entry, own.SiloAddress), etag, tableVersion, cancellationToken);

    public Task UpdateIAmAliveAsync(MembershipEntry entry, CancellationToken cancellationToken) =>
        HeartbeatTimeout is null ? table.UpdateIAmAliveAsync(entry, cancellationToken) : Task.CompletedTask;

    /// <summary>Writes this silo's heartbeat, and reads the table.</summary>
    public Task<MembershipTableData> ExchangeHeartbeatsAsync(DateTime now, CancellationToken cancellationToken) =>
        ReadWithAsync(token => WriteAndReadAsync(new MembershipEntry { SiloAddress = own.SiloAddress, IAmAliveTime = now }, token), cancellationToken);

    public Task InitializeMembershipTable(bool tryInitTableVersion) => InitializeMembershipTableAsync(tryInitTableVersion, default);

    public Task DeleteMembershipTableEntries(string clusterId) => DeleteMembershipTableEntriesAsync(clusterId, default);

    public Task CleanupDefunctSiloEntries(DateTimeOffset beforeDate) => CleanupDefunctSiloEntriesAsync(beforeDate, default);

    public Task<MembershipTableData> ReadRow(SiloAddress key) => ReadRowAsync(key, default);

    public Task<MembershipTableData> ReadAll() => ReadAllAsync(default);

    public Task<bool> InsertRow(MembershipEntry entry, TableVersion tableVersion) => InsertRowAsync(entry, tableVersion, default);

    public Task<bool> UpdateRow(MembershipEntry entry, string etag, TableVersion tableVersion) =>
        UpdateRowAsync(entry, etag, tableVersion, default);

    public Task UpdateIAmAlive(MembershipEntry entry) => UpdateIAmAliveAsync(entry, default);

    private async Task<MembershipTableData> ReadWithAsync(Func<CancellationToken, Task<MembershipTableData>> read, CancellationToken cancellationToken) =>
        Detached.IsCancellationRequested ? _lastRead : _lastRead = Report(await rollback.ReadAllAsync(read, cancellationToken), isWhole: true);

    private async Task<MembershipTableData> WriteAndReadAsync(MembershipEntry heartbeat, CancellationToken cancellationToken)
    {
        if (table is QuorumMembershipTable quorum && await quorum.TryRenewAndReadAsync(heartbeat, cancellationToken) is { } read)
            return read;

        await table.UpdateIAmAliveAsync(heartbeat, cancellationToken);
        return await table.ReadAllAsync(cancellationToken);
    }

    private MembershipTableData Report(MembershipTableData stored, bool isWhole)
    {
        Responded?.Invoke();
        MembershipTableData reported = heartbeats.Take(stored, isWhole);
        foreach ((MembershipEntry entry, _) in reported.Members)
            MembershipHeartbeats.LeaveUndecided(entry, own.SiloAddress, votesForDeath);
        return reported;
    }
}
