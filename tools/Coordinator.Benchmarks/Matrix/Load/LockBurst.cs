using Coordinator.Client;

namespace Coordinator.Benchmarks.Matrix.Load;

/// <summary>Requests many distinct locks at once, and releases the granted ones together afterward.</summary>
internal static class LockBurst
{
    /// <summary>Runs the burst, in which a request can time out.</summary>
    /// <returns>The number of granted locks.</returns>
    public static async Task<int> RunAsync(CoordinatorClient client, int locks, TimeSpan wait)
    {
        string prefix = $"shop/burst/{Guid.NewGuid():N}";
        LockHandle?[] results = await Task.WhenAll(Enumerable.Range(0, locks).Select(number => AcquireAsync(client, $"{prefix}/{number}", wait)));

        LockHandle[] granted = [.. results.OfType<LockHandle>()];
        await Task.WhenAll(granted.Select(held => held.DisposeAsync().AsTask()));
        return granted.Length;
    }

    private static async Task<LockHandle?> AcquireAsync(CoordinatorClient client, string name, TimeSpan wait)
    {
        try
        {
            return await client.Locks.AcquireAsync(name, wait).ConfigureAwait(false);
        }
        catch (Exception e) when (e is CoordinatorTimeoutException or LockNotAcquiredException)
        {
            return null;
        }
    }
}
