using System.Diagnostics.CodeAnalysis;
using Coordinator.Replica.Hosting.Failover;
using Orleans;
using Orleans.Runtime;
using MemberStatus = Orleans.Runtime.SiloStatus;

namespace Coordinator.Grains.Silos;

/// <summary>The heartbeats of standalone servers, which need only an <see cref="IMembershipTable"/>.</summary>
internal sealed class ServerHeartbeatStore(IMembershipTable table, MembershipHeartbeats heartbeats, ILocalSiloDetails own, IClusterMembershipService membership)
    : IHeartbeatStore
{
    public TimeSpan Interval => FailoverTimeouts.ServerInterval;

    private static DateTime Now => TimeProvider.System.GetUtcNow().UtcDateTime;

    public async Task<HeartbeatReadResult> ExchangeAsync(CancellationToken cancellationToken)
    {
        MembershipTableData listed = await LimitAsync(limit => ((SkewTolerantMembershipTable)table).ExchangeHeartbeatsAsync(Now, limit), cancellationToken);
        bool isDead = listed.TryGet(own.SiloAddress)?.Item1.Status == MemberStatus.Dead;
        return new HeartbeatReadResult(
            [.. listed.Members.Select(row => row.Item1)
                .Where(row => !isDead && row.Status != MemberStatus.Dead && !row.SiloAddress.Equals(own.SiloAddress)).Select(EvidenceOf)],
            listed.Version.Version > membership.CurrentSnapshot.Version.Value,
            (verdict, stopping) => LimitAsync(limit => TryMarkDeadAsync(listed, verdict.Evidence.Member, limit), stopping));
    }

    [SuppressMessage("Reliability", "CA2000", Justification = "The source has no timer, and is canceled after this method has returned.")]
    private static async Task<T> LimitAsync<T>(Func<CancellationToken, Task<T>> call, CancellationToken cancellationToken)
    {
        CancellationTokenSource limit = new();
        Task<T> running = call(limit.Token);
        running.Ignore();
        try
        {
            return await running.WaitAsync(FailoverTimeouts.Read, cancellationToken);
        }
        catch (TimeoutException)
        {
            // Npgsql blocks the canceling thread while it sends a cancel request to the unresponsive server.
            Task.Factory.StartNew(limit.Cancel, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default).Ignore();
            throw;
        }
    }

    private MemberLivenessEvidence<SiloAddress> EvidenceOf(MembershipEntry reported)
    {
        MembershipEntry stored = heartbeats.Restore(reported, own.SiloAddress);
        return new MemberLivenessEvidence<SiloAddress>(stored.SiloAddress, stored.IAmAliveTime.Ticks, MembershipHeartbeats.ParseHost(stored.HostName).Timeout)
        {
            Age = Now - stored.IAmAliveTime,
            Role = stored.Status < MemberStatus.Active ? FailoverRole.Joining : FailoverRole.Server,
        };
    }

    private Task<bool> TryMarkDeadAsync(MembershipTableData listed, SiloAddress silo, CancellationToken cancellationToken)
    {
        (MembershipEntry entry, string etag) = listed.TryGet(silo)!;
        entry.AddSuspector(own.SiloAddress, Now);
        entry.Status = MemberStatus.Dead;
        return table.UpdateRowAsync(entry, etag, listed.Version.Next(), cancellationToken);
    }
}
