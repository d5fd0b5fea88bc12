using Coordinator.Client;
using Coordinator.Tests.Client;
using Coordinator.Tests.Fences;

namespace Coordinator.Tests.PackageRuns;

/// <summary>
/// A process that acquires thousands of locks and is then paused until another process has acquired those locks. When
/// the paused process resumes, it writes as if it still held the locks. A real holder behaves the same way if it is
/// paused between checking its lock and writing.
/// </summary>
internal static class PausedHolders
{
    public static readonly TimeSpan Ttl = TimeSpan.FromSeconds(5);

    private const int HoldersOfClient = 1000;
    private const int Writers = 16;

    public static UserProcess Start(string silo, string connectionString, int count) =>
        UserProcess.Start("holders", $"{silo}\n{connectionString}\n{count}");

    public static async Task RunAsync(string silo, string connectionString, int count)
    {
        await using GuardedOrders orders = new(connectionString);
        LockHandle[] held = await AcquireAsync(silo, count);
        Console.Out.WriteLine("held");
        Console.In.ReadLine();
        int[] accepted = new int[GuardedOrders.Guards.Length], rejected = new int[GuardedOrders.Guards.Length];
        await WriteAllAsync(orders, held, "stale", (guard, isAccepted) => Interlocked.Increment(ref (isAccepted ? accepted : rejected)[guard]));
        Console.Out.WriteLine($"accepted {string.Join(' ', accepted)}");
        Console.Out.WriteLine($"refused {string.Join(' ', rejected)}");
    }

    /// <summary>
    /// Acquires the locks of all orders, waiting for their current holders. The handles are returned in order ID
    /// sequence.
    /// </summary>
    public static async Task<LockHandle[]> AcquireAsync(string silo, int count)
    {
        CoordinatorClient[] clients = [.. Enumerable.Range(0, (count + HoldersOfClient - 1) / HoldersOfClient).Select(_ =>
            new CoordinatorClient(new CoordinatorClientOptions { Endpoints = [silo], SessionTtl = Ttl, RequestTimeout = TimeSpan.FromMinutes(1) }))];
        return await Task.WhenAll(Enumerable.Range(0, count).Select(id =>
            clients[id / HoldersOfClient].Locks.AcquireAsync(GuardedOrders.LockOf(id), Timeout.InfiniteTimeSpan)));
    }

    /// <summary>Writes every order with the fencing token of its lock.</summary>
    /// <param name="report">
    /// A callback that receives the index of the fencing technique in <see cref="GuardedOrders.Guards"/> and whether
    /// the write was accepted.
    /// </param>
    public static Task WriteAllAsync(GuardedOrders orders, LockHandle[] held, string state, Action<int, bool> report) => Parallel.ForEachAsync(
        Enumerable.Range(0, held.Length), new ParallelOptions { MaxDegreeOfParallelism = Writers },
        async (id, _) => report(
            // The writer assumes that it holds the lock, even if its client has already detected the loss.
            id % GuardedOrders.Guards.Length, await orders.WriteAsync(id, new HeldLock(held[id].FencingToken, held[id].Name), state)));
}
