using Coordinator.Grains.Hosting;
using Microsoft.Extensions.Logging;
using Orleans;
using Orleans.Runtime;
using MemberStatus = Orleans.Runtime.SiloStatus;

namespace Coordinator.Grains.Silos;

/// <summary>
/// Reads the Orleans membership table, and repairs the table after a rollback. A database restore or a failover with
/// data loss can cause a rollback. Orleans ignores a table unless its version is higher than the last known version.
/// Without the repair, running silos would therefore never see the silos that start after the rollback.
/// </summary>
/// <remarks>
/// Invariant: the returned table either agrees with this silo's membership view or has a higher version. If the table
/// no longer records that this silo joined, the returned table lists this silo as dead, and the silo must restart.
/// </remarks>
/// <param name="currentView">
/// Returns the current membership view of Orleans, which includes changes received by gossip.
/// </param>
internal sealed class MembershipRollbackRepairer(IMembershipTable table, ILocalSiloDetails own, Func<ClusterMembershipSnapshot> currentView, ILogger log)
{
    /// <param name="read">The first read of the table.</param>
    public async Task<MembershipTableData> ReadAllAsync(Func<CancellationToken, Task<MembershipTableData>> read, CancellationToken cancellationToken)
    {
        // Get the current membership view before reading the table. In the opposite order, a concurrent membership
        // change would look like a rollback.
        ClusterMembershipSnapshot view = currentView();
        MembershipTableData stored = await read(cancellationToken);
        MemberStatus status = view.Members.GetValueOrDefault(own.SiloAddress)?.Status ?? MemberStatus.None;
        if (status.IsTerminating() || !(HasLostJoin(stored, status) || (stored.TryGet(own.SiloAddress) is not null && IsBehind(stored, view))))
            return stored;

        OrleansLog.MembershipRolledBack(log, stored.Version.Version, view.Version.Value);
        do
        {
            // The ADO.NET provider increments the version by one for each write, regardless of the requested version.
            TableVersion next = new((int)Math.Max(stored.Version.Version, view.Version.Value) + 1, stored.Version.VersionEtag);
            await WriteOwnRowAsync(stored, HasLostJoin(stored, status), next, cancellationToken);
            stored = await table.ReadAllAsync(cancellationToken);
        }
        while (HasLostJoin(stored, status) || stored.Version.Version <= view.Version.Value);
        return stored;
    }

    /// <summary>
    /// Returns whether the stored membership table is older than this silo's membership view. If the versions are
    /// equal, the contents are compared too. Equal versions can hide a database restore, because each silo that joins
    /// after the restore increments the table version.
    /// </summary>
    private static bool IsBehind(MembershipTableData stored, ClusterMembershipSnapshot view) =>
        stored.Version.Version < view.Version.Value
        || (stored.Version.Version == view.Version.Value
            && !Live(stored.Members.Select(row => (row.Item1.SiloAddress, row.Item1.Status)))
                .SetEquals(Live(view.Members.Values.Select(member => (member.SiloAddress, member.Status)))));

    /// <summary>
    /// Returns the joining and active silos. Dead silos are ignored, because Orleans deletes their rows without raising
    /// the version.
    /// </summary>
    private static HashSet<(SiloAddress, MemberStatus)> Live(IEnumerable<(SiloAddress Address, MemberStatus Status)> members) =>
        [.. members.Where(member => member.Status is MemberStatus.Joining or MemberStatus.Active)];

    private bool HasLostJoin(MembershipTableData stored, MemberStatus status) => (status, stored.TryGet(own.SiloAddress)?.Item1.Status)
        is (MemberStatus.Joining or MemberStatus.Active, null) or (MemberStatus.Active, MemberStatus.Joining);

    /// <summary>Writes this silo's row to raise the table version.</summary>
    /// <returns><see langword="false"/> if another silo changed the table first.</returns>
    private Task<bool> WriteOwnRowAsync(MembershipTableData stored, bool hasLostJoin, TableVersion next, CancellationToken cancellationToken)
    {
        if (stored.TryGet(own.SiloAddress) is { Item1: var row, Item2: var etag })
        {
            if (hasLostJoin)
                row.Status = MemberStatus.Dead;
            return table.UpdateRowAsync(row, etag, next, cancellationToken);
        }

        // Insert this silo's missing row as dead, not as active. Other silos may already treat this silo as dead, and
        // the rollback may have removed its instance key too.
        DateTime now = TimeProvider.System.GetUtcNow().UtcDateTime;
        MembershipEntry dead = new()
        {
            SiloAddress = own.SiloAddress,
            SiloName = own.Name,
            HostName = own.DnsHostName,
            RoleName = "",
            Status = MemberStatus.Dead,
            StartTime = now,
            IAmAliveTime = now,
        };
        return table.InsertRowAsync(dead, next, cancellationToken);
    }
}
