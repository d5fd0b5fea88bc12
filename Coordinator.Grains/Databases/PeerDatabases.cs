using Coordinator.Contracts;
using Coordinator.Grains.Storage;
using Coordinator.Replica.Storage;
using Microsoft.Extensions.Logging;

namespace Coordinator.Grains.Orleans;

/// <summary>
/// The databases that store peers, opened at first use and waited for as long as it takes. Thread-safe. Invariants: there
/// is one <see cref="PeerDatabase"/> for each, shared by all groups, since it batches their writes; however many peers wait
/// for a database that is unavailable, only one attempt at a time is made, and it delays no other database.
/// </summary>
internal sealed class PeerDatabases(
    OrleansGroupOptions options, PeerStorageLocations locations, TimeProvider time, ILoggerFactory logs, ILogger log) : IAsyncDisposable
{
    private static readonly TimeSpan RetryMin = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan RetryMax = TimeSpan.FromSeconds(10);

    private readonly Lock _gate = new();
    private readonly CancellationTokenSource _stopping = new();
    private readonly Dictionary<string, Task<PeerDatabase>> _open = [];

    /// <summary>Null: it is not open yet.</summary>
    public PeerDatabase? Find(string location)
    {
        lock (_gate)
            return _open.GetValueOrDefault(NameOf(location)) is { IsCompletedSuccessfully: true } opened ? opened.Result : null;
    }

    /// <summary>Until it is open.</summary>
    public Task<PeerDatabase> OpenAsync(string location, CancellationToken cancellationToken)
    {
        string name = NameOf(location);
        lock (_gate)
        {
            if (!_open.TryGetValue(name, out Task<PeerDatabase>? opening) || opening.IsFaulted)
                _open[name] = opening = Task.Run(() => OpenAsync(location));
            return opening.WaitAsync(cancellationToken);
        }
    }

    /// <summary>Until the peer's database has told its storage id; null: it has no such peer.</summary>
    /// <exception cref="CorruptRowException">Its row is damaged.</exception>
    public async Task<Guid?> StorageIdAsync(PeerKey key, PeerDatabase database, CancellationToken cancellationToken)
    {
        ExponentialBackoff backoff = new(RetryMin, RetryMax);
        while (true)
        {
            try
            {
                return await database.FindPeerAsync(key, cancellationToken);
            }
            catch (Exception e) when (e is not CorruptRowException && DatabaseConnections.IsFault(e))
            {
                HostLog.ReactivationWaits(log, key.ToString(), e.Message);
            }
            await Task.Delay(backoff.NextDelay(), time, cancellationToken);
        }
    }

    /// <summary>
    /// Whether to try again a database that cannot be used now. If one of several is refused, that costs one peer of each
    /// group. If the only one is refused, no peer can run, and whoever has started the silo has to be told.
    /// </summary>
    public bool IsWaitedFor(Exception problem) =>
        DatabaseConnections.IsFault(problem) && !(locations.IsShared && problem is DatabaseRefusedException);

    /// <summary>The names of those that can't be used now; "": the one that all peers share.</summary>
    public IReadOnlyList<string> FindUnreached() =>
        [.. (locations.IsShared ? [""] : locations.Databases).Where(name => Find(name)?.Health is not { Available: true })];

    /// <summary>Of all databases together. One that was never reached counts as not available.</summary>
    public DatabaseHealth Health()
    {
        string[] names = locations.IsShared ? [""] : [.. locations.Databases];
        (string Name, DatabaseHealth? Health)[] found = [.. names.Select(name => (name, Find(name)?.Health))];
        DatabaseHealth[] known = [.. found.Select(one => one.Health).OfType<DatabaseHealth>()];
        return new DatabaseHealth(
            known.Select(health => health.CheckedAt).DefaultIfEmpty().Min(),
            found.All(one => one.Health is { Available: true }),
            [.. found.SelectMany(one => (one.Health?.Refusals ?? [])
                .Select(refusal => locations.IsShared ? refusal : $"database {one.Name}: {refusal}"))],
            known.Max(health => health.OldestSnapshotAge),
            known.Any(health => health.SnapshotAlarm))
        {
            ClockOffset = known.Select(health => health.ClockOffset).MaxBy(offset => offset?.Duration()),
        };
    }

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        Task<PeerDatabase>[] all;
        lock (_gate)
            all = [.. _open.Values];
        foreach (Task<PeerDatabase> opening in all)
        {
            await ((Task)opening).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (opening.IsCompletedSuccessfully)
                await (await opening).DisposeAsync();
        }
    }

    private string NameOf(string location) => locations.IsShared ? "" : location;

    private async Task<PeerDatabase> OpenAsync(string location)
    {
        var opened = new PeerDatabaseOptions
        {
            ConnectionString = locations.IsShared ? options.ConnectionString : options.Databases[location],
            DataSource = locations.IsShared ? options.DataSource : null,
            OpenTimeout = TimeSpan.FromSeconds(2),
        };
        ExponentialBackoff backoff = new(RetryMin, RetryMax);
        while (true)
        {
            try
            {
                return await PeerDatabase.OpenAsync(opened, time, logs, _stopping.Token);
            }
            catch (Exception e) when (IsWaitedFor(e))
            {
                OrleansLog.DatabaseWaits(log, location, e.Message);
            }
            await Task.Delay(backoff.NextDelay(), time, _stopping.Token);
        }
    }
}
