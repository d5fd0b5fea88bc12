using System.Diagnostics;
using Coordinator.Grains;
using Coordinator.Peers.Storage;
using Coordinator.Replica;
using Coordinator.Server.Orleans;
using Npgsql;
using Orleans.Runtime;

namespace Coordinator.Server.Instances;

/// <summary>
/// Writes the primary instance's heartbeat on the connection of its writes. It has a thread of its own, because the
/// primary serves its streams also while the thread pool is starved.
/// </summary>
/// <remarks>Invariant: only the activation that has the peer's epoch can write a heartbeat.</remarks>
internal sealed class WriterHeartbeat(TimeSpan interval, OrleansRaftGroupList groups, ILocalSiloDetails silo, ILoggerFactory loggers)
    : SiloThread("Coordinator heartbeat")
{
    private readonly string _key = InstanceKeyTable.WriterHeartbeatKey(silo.SiloAddress);
    private readonly ILogger _log = new ExceptionSafeLogger(loggers.CreateLogger<WriterHeartbeat>());
    private long _writtenAt;

    /// <summary>Whether this instance is the primary, and its last heartbeat was written on time.</summary>
    public bool IsOnTime => Leader is not null && Stopwatch.GetElapsedTime(Volatile.Read(ref _writtenAt)) < 1.25 * interval;

    /// <summary>Whether this instance's peer has lost its storage. No other heartbeat must hide that.</summary>
    public bool IsSuspended => groups[0].Peers.Any(peer => peer.Status.Service == ServiceState.Suspended);

    private PeerLoop? Leader => groups.Gateways[0].Leader();

    protected override void Run(Task stopping)
    {
        long startedAt = Stopwatch.GetTimestamp();
        // A heartbeat that has timed out is repeated immediately.
        while (!stopping.Wait(Math.Max(0, (int)(interval - Stopwatch.GetElapsedTime(startedAt)).TotalMilliseconds)))
        {
            startedAt = Stopwatch.GetTimestamp();
            try
            {
                if (Leader is { } leader && leader.Database.RunBetweenWrites(connection => Write(connection, leader)))
                    Volatile.Write(ref _writtenAt, Stopwatch.GetTimestamp());
            }
            catch (Exception e)
            {
                InstanceLogMessages.HeartbeatFailed(_log, e.Message);
            }
        }
    }

    private bool Write(NpgsqlConnection connection, PeerLoop leader)
    {
        using NpgsqlBatch write = connection.CreateWrite(InstanceKeyTable.WriteWriterHeartbeatSql);
        write.Add(_key).Add(leader.Peer.Value).Add(leader.Status.Epoch);
        return write.CountBlocking() > 0;
    }
}
