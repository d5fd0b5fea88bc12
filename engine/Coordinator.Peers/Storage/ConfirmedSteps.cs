using Coordinator.Replica.State;
using Coordinator.Replica.Storage;
using Microsoft.Extensions.Logging;

namespace Coordinator.Grains.Storage;

/// <summary>
/// Takes the steps of the schema that wait for a feature level, when a peer of that level has been loaded (rule 25). Invariant: no peer
/// fails to start for it; the schema before serves as well, and a later activation tries again.
/// </summary>
internal sealed class ConfirmedSteps(DatabaseConnections connections, int version, ILogger log)
{
    /// <summary>A try reads the level of every peer: one that holds the step back must not make each of thousands do that.</summary>
    private static readonly TimeSpan Pause = TimeSpan.FromMinutes(1);

    private readonly Lock _gate = new();
    private volatile int _version = version;
    private Task? _try;
    private long _triedAt;

    public Task TakeAsync(LoadedPeer peer)
    {
        int known = _version;
        int level = known < SchemaMigrations.Version ? LevelOf(peer) : 0;
        if (level == 0 || level < SchemaMigrations.Steps[known].Level)
            return Task.CompletedTask;
        lock (_gate)
        {
            if (_try is null || (_try.IsCompleted && connections.Time.GetElapsedTime(_triedAt) > Pause))
            {
                _triedAt = connections.Time.GetTimestamp();
                _try = Task.Run(() => TryAsync(level));
            }
            return _try;
        }
    }

    /// <summary>0: its snapshot names none. Whoever reads all of it tells of that.</summary>
    private static int LevelOf(LoadedPeer peer)
    {
        try
        {
            return CoordinationState.PeekFeatureLevel(peer.Snapshot.Data);
        }
        catch (InvalidDataException)
        {
            return 0;
        }
    }

    private async Task TryAsync(int level)
    {
        try
        {
            (int found, int now) = await connections.UseAsync(
                connection => Migrator.MigrateAsync(connection, SchemaMigrations.Steps, level), CancellationToken.None);
            _version = now;
            if (now != found)
                StorageLog.SchemaRaised(log, found, now);
        }
        catch (Exception e) when (e is InvalidDataException || DatabaseConnections.IsFault(e))
        {
            StorageLog.SchemaNotRaised(log, _version, e.Message);
        }
    }
}
