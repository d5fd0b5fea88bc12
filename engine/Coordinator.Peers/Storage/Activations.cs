using Coordinator.Replica.Storage;
using Microsoft.Extensions.Logging;
using Npgsql;
using NpgsqlTypes;

namespace Coordinator.Grains.Storage;

/// <summary>
/// Takes peers over and back (rules 2 and 4). Invariant: state is loaded only after the epoch that it is loaded for has
/// committed.
/// </summary>
internal sealed class Activations(DatabaseConnections connections, ConfirmedSteps schema, ILogger log)
{
    private const int ReactivationTriesMax = 3;

    /// <summary>An error that may pass is taken for damage when it has been the answer for so long.</summary>
    private static readonly TimeSpan DamagedAfter = TimeSpan.FromSeconds(15);

    private readonly Lock _gate = new();
    private readonly Dictionary<PeerKey, InDoubt> _inDoubt = [];

    /// <summary>Since when a peer's rows can't be read, though the server answers.</summary>
    private readonly Dictionary<PeerKey, long> _unreadableSince = [];

    /// <summary>The last activation of each peer that was loaded here, as its row names it.</summary>
    private readonly Dictionary<PeerKey, (long Epoch, Guid Activation)> _loaded = [];

    public Task<ActivationResult> ActivateAsync(PeerKey key, string owner, CancellationToken cancellationToken) =>
        RunAsync(key, owner, connection => TakeOverAsync(connection, key, owner), cancellationToken);

    public async Task<ActivationResult> ReactivateAsync(
        PeerKey key, long epoch, long acknowledgedWriteSeq, string owner, CancellationToken cancellationToken)
    {
        ActivationResult result = await RunAsync(
            key, owner, connection => TakeBackAsync(connection, key, epoch, acknowledgedWriteSeq, owner),
            cancellationToken);
        if (result is not ActivationResult.Unavailable)
        {
            lock (_gate)
            {
                _inDoubt.Remove(key);
            }
        }

        return result;
    }

    private async Task<ActivationResult> RunAsync(
        PeerKey key,
        string owner,
        Func<NpgsqlConnection, Task<Takeover>> takeOver,
        CancellationToken cancellationToken)
    {
        try
        {
            ActivationResult result = await TakeOverAndLoadAsync(key, takeOver, cancellationToken);
            if (result is ActivationResult.Activated { Peer: var peer })
            {
                StorageLog.Activated(log, key, peer.Epoch, owner, peer.HardState.Term.Value, peer.Entries.Count);
                await schema.TakeAsync(peer).WaitAsync(cancellationToken);
            }
            else
            {
                StorageLog.NotActivated(log, key, result);
            }

            return result;
        }
        catch (Exception e) when (DatabaseConnections.IsFault(e))
        {
            StorageLog.ActivationUnavailable(log, key, e.Message);
            return new ActivationResult.Unavailable(e);
        }
    }

    private async Task<ActivationResult> TakeOverAndLoadAsync(
        PeerKey key, Func<NpgsqlConnection, Task<Takeover>> takeOver, CancellationToken cancellationToken)
    {
        try
        {
            Takeover taken = await connections.UseAsync(takeOver, cancellationToken);
            ActivationResult result = taken.Refusal ?? await LoadAsync(key, taken, cancellationToken);
            lock (_gate)
            {
                _unreadableSince.Remove(key);
                if (result is ActivationResult.Activated activated)
                {
                    _loaded[key] = (activated.Peer.Epoch, taken.Activation);
                }
            }

            return result;
        }
        catch (Exception e) when ((DamagedStorage.Describe(e) ?? DescribeIfItLasts(key, e)) is { } damage)
        {
            return new ActivationResult.Corrupt(damage);
        }
    }

    private async Task<ActivationResult> LoadAsync(PeerKey key, Takeover taken, CancellationToken cancellationToken)
    {
        long logBytes = await connections.UseAsync(LogTables.ReadBytesMaxAsync, cancellationToken);
        return await connections.UseAsync(
            connection => PeerLoader.LoadAsync(connection, key, taken.Epoch), cancellationToken, taken.SnapshotBytes + logBytes);
    }

    private string? DescribeIfItLasts(PeerKey key, Exception problem)
    {
        lock (_gate)
        {
            if (DamagedStorage.DescribeIfItLasts(problem) is not { } damage)
            {
                _unreadableSince.Remove(key);
                return null;
            }

            if (!_unreadableSince.TryGetValue(key, out long since))
            {
                _unreadableSince[key] = since = connections.Time.GetTimestamp();
            }

            return connections.Time.GetElapsedTime(since) >= DamagedAfter ? damage : null;
        }
    }

    private static async Task<Takeover> TakeOverAsync(NpgsqlConnection connection, PeerKey key, string owner)
    {
        await using var command = new NpgsqlCommand(
            """
            UPDATE coordinator.peer SET epoch = epoch + 1, owner = $3, activation = $4
            WHERE group_id = $1 AND peer_id = $2
            RETURNING epoch, snapshot_bytes
            """,
            connection);
        var activation = Guid.NewGuid();
        command.Add(key.Group).Add(key.Peer.Value).Add(owner).Add(activation);
        return await ReadTakeoverAsync(command, activation) ?? Takeover.Refused(new ActivationResult.Missing());
    }

    private async Task<Takeover> TakeBackAsync(
        NpgsqlConnection connection, PeerKey key, long epoch, long acknowledgedWriteSeq, string owner)
    {
        for (int tries = 0; tries < ReactivationTriesMax; tries++)
        {
            Attempt attempt = Begin(key, epoch);
            if (await TryTakeBackAsync(connection, key, epoch, acknowledgedWriteSeq, owner, attempt) is { } taken)
            {
                return taken;
            }

            if (await WhyNotAsync(connection, key, epoch, acknowledgedWriteSeq) is { } reason)
            {
                return Takeover.Refused(reason);
            }
        }

        return Takeover.Refused(new ActivationResult.Superseded(epoch));
    }

    // The row lock puts this after a write in doubt; a write that has not begun meets another epoch (rule 4). A try
    // of this very activation whose answer was lost is known by its mark: nobody else has taken over then. The number alone
    // says too little: where the database went back in time, it was given to another activation as well.
    private static async Task<Takeover?> TryTakeBackAsync(
        NpgsqlConnection connection, PeerKey key, long epoch, long acknowledgedWriteSeq, string owner, Attempt attempt)
    {
        await using var command = new NpgsqlCommand(
            """
            UPDATE coordinator.peer SET epoch = epoch + 1, owner = $5, activation = $6
            WHERE group_id = $1 AND peer_id = $2
              AND (epoch = $3 AND activation = coalesce($8, activation) OR activation = ANY ($7))
              AND epoch >= $3 AND write_seq >= $4
            RETURNING epoch, snapshot_bytes
            """,
            connection);
        command.Add(key.Group).Add(key.Peer.Value).Add(epoch).Add(acknowledgedWriteSeq).Add(owner)
            .Add(attempt.Activation).Add(attempt.Earlier);
        command.Parameters.Add(new NpgsqlParameter { NpgsqlDbType = NpgsqlDbType.Uuid, Value = (object?)attempt.From ?? DBNull.Value });
        return await ReadTakeoverAsync(command, attempt.Activation);
    }

    private static async Task<Takeover?> ReadTakeoverAsync(NpgsqlCommand command, Guid activation)
    {
        await using NpgsqlDataReader reader = await command.ExecuteReaderAsync();
        Takeover? taken = await reader.ReadAsync() ? new Takeover(reader.GetInt64(0), activation, reader.GetInt64(1)) : null;

        // The row comes before the commit, and a failure of that after it: read to the end.
        await reader.NextResultAsync();
        return taken;
    }

    private static async Task<ActivationResult?> WhyNotAsync(
        NpgsqlConnection connection, PeerKey key, long epoch, long acknowledgedWriteSeq)
    {
        await using var command = new NpgsqlCommand(
            "SELECT epoch, write_seq FROM coordinator.peer WHERE group_id = $1 AND peer_id = $2", connection);
        command.Add(key.Group).Add(key.Peer.Value);
        await using NpgsqlDataReader reader = await command.ExecuteReaderAsync();
        if (!await reader.ReadAsync())
        {
            return new ActivationResult.Missing();
        }

        long storedEpoch = reader.GetInt64(0);
        long storedWriteSeq = reader.GetInt64(1);
        if (storedEpoch < epoch || storedWriteSeq < acknowledgedWriteSeq)
        {
            return new ActivationResult.WentBack(
                $"epoch {storedEpoch} and write_seq {storedWriteSeq} are stored, "
                + $"{epoch} and {acknowledgedWriteSeq} were acknowledged");
        }

        return storedEpoch > epoch ? new ActivationResult.Superseded(storedEpoch) : null;
    }

    private Attempt Begin(PeerKey key, long epoch)
    {
        lock (_gate)
        {
            if (!_inDoubt.TryGetValue(key, out InDoubt? doubt) || doubt.Epoch != epoch)
            {
                _inDoubt[key] = doubt = new InDoubt(epoch, []);
            }

            bool isKnown = _loaded.TryGetValue(key, out (long Epoch, Guid Activation) loaded) && loaded.Epoch == epoch;
            Attempt attempt = new(Guid.NewGuid(), [.. doubt.Tries], isKnown ? loaded.Activation : null);
            doubt.Tries.Add(attempt.Activation);
            return attempt;
        }
    }

    /// <param name="Activation">As the row names it from now on.</param>
    private sealed record Takeover(long Epoch, Guid Activation, long SnapshotBytes, ActivationResult? Refusal = null)
    {
        public static Takeover Refused(ActivationResult refusal) => new(0, default, 0, refusal);
    }

    /// <summary>One re-activation.</summary>
    /// <param name="Earlier">Those from the same epoch whose answer was lost.</param>
    /// <param name="From">The activation that had the epoch; null: it is not known here.</param>
    private sealed record Attempt(Guid Activation, Guid[] Earlier, Guid? From);

    /// <summary>Re-activations from one epoch that were sent and not answered.</summary>
    private sealed record InDoubt(long Epoch, List<Guid> Tries);
}
