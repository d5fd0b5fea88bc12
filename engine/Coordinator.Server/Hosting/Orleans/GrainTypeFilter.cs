using Coordinator.Grains.Orleans;
using Orleans.Configuration;

namespace Coordinator.Server.Orleans;

/// <summary>
/// Separates the grain types of two silos in one process. Orleans offers every grain type of the process to each silo.
/// </summary>
internal static class GrainTypeFilter
{
    /// <summary>
    /// Removes Coordinator's grains from the application's own silo, unless that silo hosts peers too.
    /// </summary>
    public static void HideFromApplication(IServiceCollection services) =>
        services.AddOptions<GrainTypeOptions>().PostConfigure<IServiceProvider>((types, provider) =>
        {
            if (provider.GetService<OrleansGroupOptions>() is not null)
                return;
            types.Classes.RemoveWhere(IsOurs);
            types.Interfaces.RemoveWhere(IsOurs);
        });

    /// <summary>Removes the application's grains from Coordinator's silo.</summary>
    public static void RemoveForeign(GrainTypeOptions types) => types.Classes.RemoveWhere(type =>
        !IsOurs(type) && !type.Assembly.GetName().Name!.StartsWith("Orleans.", StringComparison.Ordinal));

    private static bool IsOurs(Type type) => type.Assembly == typeof(GrainTypeFilter).Assembly || type.Assembly == typeof(OrleansGroups).Assembly;
}
