using System.Collections.Concurrent;
using Coordinator.Client;

namespace Coordinator.Benchmarks.Matrix.Load;

/// <summary>Requests many distinct locks at once, and releases the granted ones together afterward.</summary>
internal static class LockBurst
{
    /// <summary>Runs the burst, in which a request can time out.</summary>
    /// <returns>The number of granted locks, and the errors other than timeouts.</returns>
    public static async Task<(int Granted, CoordinatorException[] Errors)> RunAsync(CoordinatorClient client, int locks, TimeSpan wait)
    {
        string prefix = $"shop/burst/{Guid.NewGuid():N}";
        ConcurrentQueue<CoordinatorException> errors = new();
        LockHandle?[] results = await Task.WhenAll(Enumerable.Range(0, locks).Select(number => AcquireAsync(client, $"{prefix}/{number}", wait, errors)));

        LockHandle[] granted = [.. results.OfType<LockHandle>()];
        await Task.WhenAll(granted.Select(held => held.DisposeAsync().AsTask()));
        return (granted.Length, errors.ToArray());
    }

    private static async Task<LockHandle?> AcquireAsync(CoordinatorClient client, string name, TimeSpan wait, ConcurrentQueue<CoordinatorException> errors)
    {
        try
        {
            return await client.Locks.AcquireAsync(name, wait).ConfigureAwait(false);
        }
        catch (Exception e) when (e is CoordinatorTimeoutException or LockNotAcquiredException)
        {
            return null;
        }
        catch (CoordinatorException e)
        {
            errors.Enqueue(e);
            return null;
        }
    }
}
