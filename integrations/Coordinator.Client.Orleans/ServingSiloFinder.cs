using Microsoft.Extensions.DependencyInjection;
using Orleans.Metadata;
using Orleans.Runtime;

namespace Coordinator.Client.Orleans;

/// <summary>Checks whether any silo offers a grain type of Coordinator, which only a serving silo does.</summary>
internal static class ServingSiloFinder
{
    public const string ConnectionGrainType = "coordinator.connection";

    public const string NoHost =
        "No silo hosts Coordinator. Call silo.UseCoordinator(\"connection name\") to host it. To use a separate Coordinator, register its client "
        + "with AddCoordinatorClient, and call silo.UseCoordinatorClient() in every silo. Both silo methods are in the package Coordinator.Hosting.Orleans.";

    private const int MaxAttempts = 30;

    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(100);

    /// <summary>Waits briefly for the type, because a new silo reads the other silos' types after its start.</summary>
    public static async Task<bool> ExistsAsync(IServiceProvider services, string grainType)
    {
        GrainPropertiesResolver types = services.GetRequiredService<GrainPropertiesResolver>();
        for (int attempt = 0; attempt < MaxAttempts; attempt++)
        {
            if (types.TryGetGrainProperties(GrainType.Create(grainType), out _))
                return true;
            await Task.Delay(RetryDelay).ConfigureAwait(false);
        }
        return false;
    }
}
