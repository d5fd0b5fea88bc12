using Coordinator.Grains.Storage;
using Coordinator.Peers.Storage;
using Coordinator.Replica.Registers;
using Coordinator.Replica.State;
using Microsoft.Extensions.Logging;

namespace Coordinator.Grains;

/// <summary>
/// Moves the Orleans membership to the peer databases after the upgrade is confirmed. Afterward, it keeps the
/// register's copies in the databases of the first group's voters.
/// </summary>
/// <remarks>
/// Invariant: only the leader's silo starts a change, so silos with different configurations do not undo each other's.
/// </remarks>
/// <param name="databaseAt">Returns a database by name, unless it might belong to another cluster.</param>
internal sealed class MembershipMigrator(MembershipStoreLocator store, GroupGateway firstGroup, Func<string, PeerDatabase?> databaseAt, ILogger log)
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(500);

    public async Task RunAsync(CancellationToken stopping)
    {
        string? logged = null;
        while (true)
        {
            try
            {
                await MaintainAsync(stopping).WaitAsync(stopping);
                logged = null;
            }
            catch (Exception e) when (DatabaseConnectionPool.IsFault(e))
            {
                if (logged is null)
                    OrleansLog.MembershipMaintenanceWaits(log, logged = e.Message);
            }
            await Task.Delay(Interval, stopping);
        }
    }

    private async Task MaintainAsync(CancellationToken stopping)
    {
        if (firstGroup.Leader()?.Status is not { FeatureLevel: >= FeatureLevels.QuorumMembership } leader
            || (!store.HasMoved && store.Peers.Any(one => databaseAt(one.Name) is null)))
        {
            await store.FollowMoveAsync(stopping);
        }
        else if (!store.HasMoved)
        {
            await store.MoveAsync(stopping);
            LogVoters();
        }
        else if (store.Register.Recent?.Voters is { } voters && FindWanted(leader.Membership, voters) is { } wanted
            && !ReferenceEquals(voters.StepToward(wanted), voters))
        {
            // A new copy can mean that the database was emptied. Replacing its peers requires the tables.
            foreach (string name in wanted.Except(voters.Current).Select(one => one.Key))
                await databaseAt(name)!.EnsureSchemaAsync(stopping);
            await store.Register.ChangeAsync(known => known, wanted, stopping);
            if (voters.Outgoing is null)
                LogVoters();
        }
    }

    private void LogVoters()
    {
        string names = string.Join(", ", store.Register.Recent?.Voters.Current.Keys ?? []);
        OrleansLog.MembershipStored(log, names);
    }

    /// <returns>The wanted voters, or <see langword="null"/> if too few of them are available.</returns>
    private Dictionary<string, Guid>? FindWanted(GroupMembership group, PaxosRegisterVoters voters)
    {
        Dictionary<string, Guid> available = store.Register.AvailableCopies, wanted = [];
        foreach (string name in group.Peers.Where(peer => group.ConfState.Voters.Contains(peer.Id)).Select(peer => peer.Silo))
        {
            if (!(databaseAt(name) is not null && available.TryGetValue(name, out Guid copy)) && !voters.Current.TryGetValue(name, out copy))
                return null;
            wanted[name] = copy;
        }
        return new PaxosRegisterVoters(wanted).IsQuorum(available.Values) ? wanted : null;
    }
}
