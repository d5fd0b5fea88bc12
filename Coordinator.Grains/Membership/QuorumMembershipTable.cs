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
    private volatile FullWrite? _lastWrite;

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

    /// <summary>Renews this silo's heartbeat and reads the table, with one statement in each database.</summary>
    /// <returns>Null if the heartbeat needs <see cref="UpdateIAmAliveAsync"/>, which also cleans up.</returns>
    public async Task<MembershipTableData?> TryRenewAndReadAsync(MembershipEntry entry, CancellationToken cancellationToken)
    {
        if (store.Register.Recent?.Content is not { } known || IsFullWriteDue(known) || known.Find(own.ToParsableString()) is not { } row)
            return null;

        row = WithHeartbeat(row, entry);

        // A separate original database is not essential, so a failure only sets its Problem. Its heartbeats show other
        // programs that it is in use.
        if (!store.Peers.Contains(store.Original))
            RenewAsync(store.Original, row, known).Ignore();

        return DataOf(await store.Register.RenewAndReadAsync(row, cancellationToken));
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

    private async Task<MembershipTableData> ReadRegisterAsync(CancellationToken cancellationToken) =>
        DataOf(await ChangeAsync(known => known, cancellationToken));

    private MembershipTableData DataOf(MembershipRegisterContent stored) => new(
        [.. stored.Members.Select(member => Tuple.Create(member.ToEntry(store.Register.HeartbeatOf(member.Silo)), TagOf(stored)))],
        new TableVersion(stored.Version, TagOf(stored)));

    private bool IsFullWriteDue(MembershipRegisterContent known) =>
        _lastWrite is not { } last || last.Version != known.Version || Stopwatch.GetElapsedTime(last.StartedAt) >= CleanupInterval;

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

        row = WithHeartbeat(row, entry);
        _lastWrite = new FullWrite(known.Version, Stopwatch.GetTimestamp());
        return store.WriteAsync(database => WriteToAsync(database, row, known)).WaitAsync(cancellationToken);
    }

    private Task WriteToAsync(MembershipDatabase database, SiloMembershipRow row, MembershipRegisterContent known) =>
        AdoNetMembershipTableSealer.WriteHeartbeatAsync(database, store.Cluster, row, known, store.Register.IsVoter(database));

    private async Task RenewAsync(MembershipDatabase database, SiloMembershipRow row, MembershipRegisterContent known)
    {
        if (!await AdoNetMembershipTableSealer.TryRenewHeartbeatAsync(database, store.Cluster, row))
            await WriteToAsync(database, row, known);
    }

    // Readers take the latest of several copies, so a heartbeat must increase even if the clock is set back.
    private SiloMembershipRow WithHeartbeat(SiloMembershipRow row, MembershipEntry entry)
    {
        lock (_gate)
            return row with { AliveAt = _lastHeartbeat = new[] { entry.IAmAliveTime, row.AliveAt, _lastHeartbeat.AddMilliseconds(1) }.Max() };
    }

    /// <summary>A heartbeat that wrote the whole row, and deleted the rows of silos that have left.</summary>
    private sealed record FullWrite(int Version, long StartedAt);
}
