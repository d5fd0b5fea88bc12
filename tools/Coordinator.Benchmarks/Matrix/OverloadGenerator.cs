using System.Diagnostics;
using Coordinator.Client;

namespace Coordinator.Benchmarks.Matrix;

/// <summary>
/// Measures the capacity for puts and locks, and then offers ten times that rate for over twice the session TTL and
/// the request timeout. It runs in its own process, so that it does not delay the thread pool of the clients that hold
/// locks.
/// </summary>
internal static class OverloadGenerator
{
    public const string Command = "matrix-burst";

    private const int Clients = 30, Workers = 120, Factor = 10, CapacitySeconds = 3, BurstSeconds = 25;

    /// <param name="args">The certificate authority and the token, which can be empty, and the servers' URLs.</param>
    public static async Task<int> RunAsync(string[] args)
    {
        CoordinatorClient[] clients = [.. Enumerable.Range(0, Clients).Select(number => new CoordinatorClient(new CoordinatorClientOptions
        {
            Endpoints = [args[2 + (number % (args.Length - 2))]],
            CertificateAuthority = args[0].Length > 0 ? args[0] : null,
            Token = args[1].Length > 0 ? args[1] : null,
        }))];
        int maxOpen = new CoordinatorClientOptions().MaxOpenRequests;
        int[] open = new int[Clients];
        long succeeded = 0, failed = 0, offered = 0, sent = 0;
        async Task SendAsync(long client)
        {
            long number = Interlocked.Increment(ref sent);
            Interlocked.Increment(ref open[client]);
            Task request = number % 4 == 0 ? LockAsync(clients[client], number) : clients[client].Configuration.PutAsync($"burst/{number % 1_000}", "");
            await request.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            Interlocked.Decrement(ref open[client]);
            Interlocked.Increment(ref request.IsCompletedSuccessfully ? ref succeeded : ref failed);
        }

        Stopwatch clock = new();
        // The first round only warms the processes.
        for (int round = 0; round < 2; round++)
        {
            succeeded = 0;
            clock.Restart();
            await Task.WhenAll(Enumerable.Range(0, Workers).Select(async worker =>
            {
                while (clock.Elapsed.TotalSeconds < CapacitySeconds)
                    await SendAsync(worker % Clients);
            }));
        }
        double capacity = Interlocked.Exchange(ref succeeded, 0) / clock.Elapsed.TotalSeconds;

        // The open requests are abandoned when the process exits, which ends the burst.
        for (clock.Restart(); clock.Elapsed.TotalSeconds < BurstSeconds;)
        {
            // A client rejects requests beyond its limit without sending them. Skip those, because their exceptions
            // would take the CPU from the servers.
            if (offered >= clock.Elapsed.TotalSeconds * capacity * Factor)
                await Task.Delay(5);
            else if (Volatile.Read(ref open[++offered % Clients]) < maxOpen)
                _ = SendAsync(offered % Clients);
        }
        Console.WriteLine(
            $"Operations per second: capacity {capacity:F0}, offered {offered / BurstSeconds}, served {succeeded / BurstSeconds}, "
            + $"failed {failed / BurstSeconds}. {open.Sum()} were still open, and the rest exceeded the clients' limits.");
        return 0;
    }

    private static async Task LockAsync(CoordinatorClient client, long number)
    {
        await using LockHandle held = await client.Locks.AcquireAsync($"burst/{number}", TimeSpan.FromSeconds(30));
    }
}
