using Coordinator.Providers.Orleans.Settings;
using Orleans;
using Orleans.GrainDirectory;
using Orleans.Hosting;
using Orleans.Providers;

// Orleans uses these attributes to find the providers that its configuration names, as in
// Orleans:Clustering:ProviderType.
[assembly: ApplicationPart("Coordinator.Providers.Orleans")]
[assembly: RegisterProvider("Coordinator", "Clustering", "Silo", typeof(ClusteringProviderBuilder))]
[assembly: RegisterProvider("Coordinator", "Clustering", "Client", typeof(ClusteringProviderBuilder))]
[assembly: RegisterProvider("Coordinator", "Reminders", "Silo", typeof(ReminderProviderBuilder))]
[assembly: RegisterProvider("Coordinator", "GrainDirectory", "Silo", typeof(GrainDirectoryProviderBuilder))]

namespace Coordinator.Providers.Orleans.Settings;

internal sealed class ClusteringProviderBuilder : IProviderBuilder<ISiloBuilder>, IProviderBuilder<IClientBuilder>
{
    public void Configure(ISiloBuilder builder, string? name, IConfigurationSection configurationSection) =>
        builder.UseCoordinatorClustering(configurationSection);

    public void Configure(IClientBuilder builder, string? name, IConfigurationSection configurationSection) =>
        builder.UseCoordinatorClustering(configurationSection);
}

internal sealed class ReminderProviderBuilder : IProviderBuilder<ISiloBuilder>
{
    public void Configure(ISiloBuilder builder, string? name, IConfigurationSection configurationSection) =>
        builder.UseCoordinatorReminderService(configurationSection);
}

internal sealed class GrainDirectoryProviderBuilder : IProviderBuilder<ISiloBuilder>
{
    /// <summary>Adds a grain directory from the Orleans configuration.</summary>
    /// <param name="name">
    /// The name in the configuration. It is compared with "Default" case-insensitively, like all configuration keys.
    /// </param>
    public void Configure(ISiloBuilder builder, string? name, IConfigurationSection configurationSection)
    {
        const string Default = GrainDirectoryAttribute.DEFAULT_GRAIN_DIRECTORY;
        bool isDefault = name is null || name.Equals(Default, StringComparison.OrdinalIgnoreCase);
        builder.AddCoordinatorGrainDirectory(isDefault ? Default : name!, configurationSection);
    }
}
