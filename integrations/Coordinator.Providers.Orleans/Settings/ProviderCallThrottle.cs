using System.Runtime.CompilerServices;
using Coordinator.Client;

namespace Coordinator.Providers.Orleans.Settings;

/// <summary>
/// Throttles provider calls, because Orleans can make thousands at once, for example when a silo's grains first
/// activate. A client rejects calls beyond <see cref="CoordinatorClientOptions.MaxOpenRequests"/>, which is 1,024 by
/// default. The providers together use at most half of that default and leave the rest to the application.
/// </summary>
internal static class ProviderCallThrottle
{
    private const int Max = 512;

    private static readonly ConditionalWeakTable<CoordinatorClient, SemaphoreSlim> FreeOf = [];

    /// <summary>Runs a call as soon as the number of concurrent provider calls is below the limit.</summary>
    /// <param name="call">The call, which must not wait for another throttled call.</param>
    public static async Task<T> QueueAsync<T>(this CoordinatorClient client, Func<Task<T>> call, CancellationToken cancellationToken)
    {
        SemaphoreSlim free = FreeOf.GetValue(client, _ => new SemaphoreSlim(Max));
        await free.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            return await call().ConfigureAwait(false);
        }
        finally
        {
            free.Release();
        }
    }
}
