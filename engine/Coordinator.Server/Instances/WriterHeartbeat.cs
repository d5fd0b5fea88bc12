using System.Diagnostics;
using Coordinator.Grains;
using Coordinator.Peers.Storage;
using Coordinator.Replica;
using Npgsql;
using Orleans;
using Orleans.Runtime;

namespace Coordinator.Server.Instances;

/// <summary>
/// Writes the primary instance's heartbeat on the connection of its writes. It has a thread of its own, because the
/// primary serves its streams also while the thread pool is starved.
/// </summary>
/// <remarks>Invariant: only the activation that has the peer's epoch can write a heartbeat.</remarks>
internal sealed class WriterHeartbeat(TimeSpan interval, OrleansGroupList groups, ILocalSiloDetails silo, ILoggerFactory loggers)
    : ILifecycleParticipant<ISiloLifecycle>
{
    /// <summary>The heartbeat of the <c>member</c> row <c>m</c>, or null if it has never been the primary.</summary>
    public const string TimeSql =
        "(SELECT seen_at FROM coordinator_orleans.instance_key WHERE hash = convert_to(concat_ws(' ', 'primary', m.address, m.port, m.generation), 'UTF8'))";

    /// <summary>Whether PostgreSQL was restarted or replaced since the last heartbeat of a primary.</summary>
    public const string IsOtherServerSql =
        $"EXISTS (SELECT FROM coordinator_orleans.instance_key WHERE hash = 'server' AND seen_at <> {ServerSql})";

    // The start time identifies the server. It is moved into the future, because old rows expire with the keys.
    private const string ServerSql = "pg_postmaster_start_time() + interval '876000 hours'";

    // The commit does not wait for the disk, so that it does not delay the next write.
    private const string WriteSql =
        $"""
        INSERT INTO coordinator_orleans.instance_key AS k (hash, seen_at)
        SELECT beat.* FROM coordinator.peer, (VALUES (convert_to($1, 'UTF8'), now()), ('server', {ServerSql})) AS beat
        WHERE group_id = 0 AND peer_id = $2 AND epoch = $3 AND set_config('synchronous_commit', 'off', true) = 'off'
        ON CONFLICT (hash) DO UPDATE SET seen_at = excluded.seen_at WHERE k.seen_at <> excluded.seen_at
        """;

    private readonly string _key =
        FormattableString.Invariant($"primary {silo.SiloAddress.Endpoint.Address} {silo.SiloAddress.Endpoint.Port} {silo.SiloAddress.Generation}");
    private readonly ILogger _log = new GuardedLogger(loggers.CreateLogger<WriterHeartbeat>());
    private readonly TaskCompletionSource _stopping = new();
    private long _writtenAt;

    /// <summary>Whether this instance is the primary, and its last heartbeat was written on time.</summary>
    public bool IsOnTime => Leader is not null && Stopwatch.GetElapsedTime(Volatile.Read(ref _writtenAt)) < 1.25 * interval;

    /// <summary>Whether this instance's peer has lost its storage. No other heartbeat must hide that.</summary>
    public bool IsSuspended => groups[0].Peers.Any(peer => peer.Status.Service == ServiceState.Suspended);

    private PeerLoop? Leader => groups.Gateways[0].Leader();

    public void Participate(ISiloLifecycle lifecycle) => lifecycle.Subscribe(
        nameof(WriterHeartbeat), ServiceLifecycleStage.Active,
        _ =>
        {
            new Thread(Run) { IsBackground = true, Name = "Coordinator heartbeat" }.UnsafeStart();
            return Task.CompletedTask;
        },
        _ =>
        {
            _stopping.TrySetResult();
            return Task.CompletedTask;
        });

    private void Run()
    {
        long startedAt = Stopwatch.GetTimestamp();
        // A heartbeat that has timed out is repeated immediately.
        while (!_stopping.Task.Wait(Math.Max(0, (int)(interval - Stopwatch.GetElapsedTime(startedAt)).TotalMilliseconds)))
        {
            startedAt = Stopwatch.GetTimestamp();
            try
            {
                if (Leader is { } leader && leader.Database.RunBetweenWrites(connection => Write(connection, leader)))
                    Volatile.Write(ref _writtenAt, Stopwatch.GetTimestamp());
            }
            catch (Exception e)
            {
                InstanceLog.HeartbeatFailed(_log, e.Message);
            }
        }
    }

    private bool Write(NpgsqlConnection connection, PeerLoop leader)
    {
        using NpgsqlBatch write = connection.CreateWrite(WriteSql);
        write.Add(_key).Add(leader.Peer.Value).Add(leader.Status.Epoch);
        return write.CountBlocking() > 0;
    }
}
