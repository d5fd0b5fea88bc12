using System.Diagnostics;
using System.Globalization;
using Orleans;
using Orleans.Runtime;
using MemberStatus = Orleans.Runtime.SiloStatus;

namespace Coordinator.Grains.Membership;

/// <summary>The Orleans membership table of a server that has a database per peer.</summary>
/// <remarks>
/// Invariants: versions and entity tags continue across the move from the original table. Heartbeats stay outside the
/// register, and a read finds every heartbeat that a majority of the databases has stored.
/// </remarks>
/// <param name="original">Orleans' ADO.NET provider, which serves all operations until the move.</param>
internal sealed class QuorumMembershipTable(MembershipStoreLocator store, IMembershipTable original, SiloAddress own) : IMembershipTable
{
    /// <summary>How often a heartbeat also cleans up the rows while the membership does not change.</summary>
    private static readonly TimeSpan CleanupInterval = TimeSpan.FromSeconds(5);

    private readonly Lock _gate = new();
    private DateTime _lastHeartbeat;
    private (int Version, long At)? _lastCleanup;

    public Task InitializeMembershipTableAsync(bool tryInitTableVersion, CancellationToken cancellationToken) =>
        store.HasMoved ? Task.CompletedTask : original.InitializeMembershipTableAsync(tryInitTableVersion, cancellationToken);

    public Task DeleteMembershipTableEntriesAsync(string clusterId, CancellationToken cancellationToken) =>
        throw new NotSupportedException("The membership of a Coordinator cluster cannot be deleted.");

    public Task CleanupDefunctSiloEntriesAsync(DateTimeOffset beforeDate, CancellationToken cancellationToken)
    {
        bool IsKept(SiloMembershipRow member) => member.Status != MemberStatus.Dead || member.AliveAt >= beforeDate.UtcDateTime;
        return store.HasMoved
            ? ChangeAsync(known => known.Members.All(IsKept) ? known : known with { Members = [.. known.Members.Where(IsKept)] }, cancellationToken)
            : original.CleanupDefunctSiloEntriesAsync(beforeDate, cancellationToken);
    }

    public async Task<MembershipTableData> ReadRowAsync(SiloAddress key, CancellationToken cancellationToken)
    {
        MembershipTableData all = await ReadAllAsync(cancellationToken);
        return all.TryGet(key) is { } row ? new MembershipTableData(row, all.Version) : new MembershipTableData(all.Version);
    }

    public Task<MembershipTableData> ReadAllAsync(CancellationToken cancellationToken) =>
        store.RouteAsync(() => original.ReadAllAsync(cancellationToken), () => ReadRegisterAsync(cancellationToken), cancellationToken);

    public Task<bool> InsertRowAsync(MembershipEntry entry, TableVersion tableVersion, CancellationToken cancellationToken) => store.RouteAsync(
        () => original.InsertRowAsync(entry, tableVersion, cancellationToken),
        () => WriteRowAsync(entry, isNew: true, tableVersion, cancellationToken), cancellationToken);

    public Task<bool> UpdateRowAsync(MembershipEntry entry, string etag, TableVersion tableVersion, CancellationToken cancellationToken) => store.RouteAsync(
        () => original.UpdateRowAsync(entry, etag, tableVersion, cancellationToken),
        () => WriteRowAsync(entry, isNew: false, tableVersion, cancellationToken), cancellationToken);

    public async Task UpdateIAmAliveAsync(MembershipEntry entry, CancellationToken cancellationToken)
    {
        if (!store.HasMoved)
            await original.UpdateIAmAliveAsync(entry, cancellationToken);
        else
            await WriteHeartbeatAsync(store.Register.Recent?.Content ?? await ChangeAsync(known => known, cancellationToken), entry, cancellationToken);
    }

    public Task InitializeMembershipTable(bool tryInitTableVersion) => InitializeMembershipTableAsync(tryInitTableVersion, default);

    public Task DeleteMembershipTableEntries(string clusterId) => DeleteMembershipTableEntriesAsync(clusterId, default);

    public Task CleanupDefunctSiloEntries(DateTimeOffset beforeDate) => CleanupDefunctSiloEntriesAsync(beforeDate, default);

    public Task<MembershipTableData> ReadRow(SiloAddress key) => ReadRowAsync(key, default);

    public Task<MembershipTableData> ReadAll() => ReadAllAsync(default);

    public Task<bool> InsertRow(MembershipEntry entry, TableVersion tableVersion) => InsertRowAsync(entry, tableVersion, default);

    public Task<bool> UpdateRow(MembershipEntry entry, string etag, TableVersion tableVersion) => UpdateRowAsync(entry, etag, tableVersion, default);

    public Task UpdateIAmAlive(MembershipEntry entry) => UpdateIAmAliveAsync(entry, default);

    private static string TagOf(MembershipRegisterContent membership) => membership.Version.ToString(CultureInfo.InvariantCulture);

    private Task<MembershipRegisterContent> ChangeAsync(
        Func<MembershipRegisterContent, MembershipRegisterContent> change, CancellationToken cancellationToken) =>
        store.Register.ChangeAsync(known => known is null ? null : change(known), voters: null, cancellationToken);

    private async Task<MembershipTableData> ReadRegisterAsync(CancellationToken cancellationToken)
    {
        MembershipRegisterContent stored = await ChangeAsync(known => known, cancellationToken);
        return new MembershipTableData(
            [.. stored.Members.Select(member => Tuple.Create(member.ToEntry(store.Register.HeartbeatOf(member.Silo)), TagOf(stored)))],
            new TableVersion(stored.Version, TagOf(stored)));
    }

    private async Task<bool> WriteRowAsync(MembershipEntry entry, bool isNew, TableVersion next, CancellationToken cancellationToken)
    {
        SiloMembershipRow row = SiloMembershipRow.Of(entry);
        MembershipRegisterContent stored = await ChangeAsync(
            known => TagOf(known) != next.VersionEtag || (known.Find(row.Silo) is null) != isNew
                ? known
                : known with { Version = next.Version, Members = [.. known.Members.Where(other => other.Silo != row.Silo), row] },
            cancellationToken);
        // Judge by the result, because another silo's read may have completed this write.
        if (stored.Version < next.Version || stored.Find(row.Silo) != row)
            return false;
        if (entry.SiloAddress.Equals(own))
            await WriteHeartbeatAsync(stored, entry, cancellationToken);
        return true;
    }

    private Task WriteHeartbeatAsync(MembershipRegisterContent known, MembershipEntry entry, CancellationToken cancellationToken)
    {
        if (known.Find(own.ToParsableString()) is not { } row)
            return Task.CompletedTask;
        // Readers take the latest of several copies, so a heartbeat must increase even if the clock is set back.
        lock (_gate)
            row = row with { AliveAt = _lastHeartbeat = new[] { entry.IAmAliveTime, row.AliveAt, _lastHeartbeat.AddMilliseconds(1) }.Max() };

        bool cleansUp = TryBeginCleanup(known.Version);
        return store.WriteAsync(WriteToAsync).WaitAsync(cancellationToken);

        async Task WriteToAsync(MembershipDatabase database)
        {
            bool isVoter = store.Register.IsVoter(database);
            bool isRoutine = isVoter && !cleansUp;
            if (!isRoutine || !await AdoNetMembershipTableSealer.TryRenewHeartbeatAsync(database, store.Cluster, row))
                await AdoNetMembershipTableSealer.WriteHeartbeatAsync(database, store.Cluster, row, known, isVoter);
        }
    }

    private bool TryBeginCleanup(int version)
    {
        lock (_gate)
        {
            if (_lastCleanup is { } last && last.Version == version && Stopwatch.GetElapsedTime(last.At) < CleanupInterval)
                return false;

            _lastCleanup = (version, Stopwatch.GetTimestamp());
            return true;
        }
    }
}
