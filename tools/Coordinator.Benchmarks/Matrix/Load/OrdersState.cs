using Coordinator.Client;
using Npgsql;

namespace Coordinator.Benchmarks.Matrix.Load;

/// <summary>
/// Creates the state that every lasting cluster reaches by locking its orders: 20,000 past grants of at least a second,
/// 5,000 shorter ones, and a log of at least 8,000 entries.
/// </summary>
internal static class OrdersState
{
    private const int LongGrants = 20_000;
    private const int ShortGrants = 5_000;
    private const int LogEntries = 8_000;

    /// <summary>The locks that are held at the same time, which is below the limit of one session.</summary>
    private const int BatchGrants = 5_000;

    private static readonly TimeSpan LongHold = TimeSpan.FromSeconds(1.1);
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromMinutes(2);
    private static readonly ParallelOptions Workers = new() { MaxDegreeOfParallelism = 200 };

    /// <param name="connectionString">The database of the cluster's peers.</param>
    public static async Task CreateAsync(CoordinatorClient client, string connectionString)
    {
        var held = new LockHandle[BatchGrants];
        for (int first = 0; first < LongGrants; first += BatchGrants)
        {
            await Parallel.ForAsync(0, held.Length, Workers, async (i, _) => held[i] = await AcquireAsync(client));
            await Task.Delay(LongHold);
            await Parallel.ForAsync(0, held.Length, Workers, async (i, _) => await held[i].DisposeAsync());
        }
        await CycleAsync(client, ShortGrants);
        await FillLogAsync(client, connectionString);
    }

    /// <summary>Lengthens the log again after a snapshot.</summary>
    public static async Task FillLogAsync(CoordinatorClient client, string connectionString)
    {
        for (long entries = await CountLogEntriesAsync(connectionString); entries < LogEntries; entries = await CountLogEntriesAsync(connectionString))
            await CycleAsync(client, (int)((LogEntries - entries) / 2) + 1);
    }

    private static Task<LockHandle> AcquireAsync(CoordinatorClient client) => client.Locks.AcquireAsync($"orders/{Guid.NewGuid():N}", WaitTimeout);

    private static Task CycleAsync(CoordinatorClient client, int count) =>
        Parallel.ForAsync(0, count, Workers, async (_, _) => await (await AcquireAsync(client)).DisposeAsync());

    private static async Task<long> CountLogEntriesAsync(string connectionString)
    {
        // Wait for a snapshot that is already due, because it would shorten the log afterward.
        await Task.Delay(TimeSpan.FromSeconds(2.5));
        await using NpgsqlConnection connection = new(new NpgsqlConnectionStringBuilder(connectionString) { Pooling = false }.ConnectionString);
        await connection.OpenAsync();
        await using NpgsqlCommand read = new("SELECT min(last_index - snapshot_index) FROM coordinator.peer", connection);
        return (long)(await read.ExecuteScalarAsync())!;
    }
}
