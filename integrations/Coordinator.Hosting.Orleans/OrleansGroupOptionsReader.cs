using Coordinator.Contracts;
using Coordinator.Grains.Orleans;
using Coordinator.InApplication;
using Coordinator.Peers.Storage.Connections;
using Coordinator.Server.Instances;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Coordinator.Hosting.Orleans;

/// <summary>Builds the options of the groups from the configuration and then from the application's code.</summary>
/// <param name="connect">Sets the database.</param>
internal sealed class OrleansGroupOptionsReader(
    Action<InstanceOptions, IConfiguration> connect, Func<OrleansGroupOptions, OrleansGroupOptions>? configure, IHostEnvironment? environment)
{
    public static InstanceOptions DatabaseOf(OrleansGroupOptions options) =>
        new() { ConnectionString = options.ConnectionString, Login = options.Login };

    /// <param name="services">The application's services, or null to skip the check of the section's keys.</param>
    public OrleansGroupOptions Read(IConfiguration configuration, ILogger log, IServiceProvider? services = null)
    {
        InstanceOptions storage = new();
        connect(storage, configuration);
        CoordinatorSectionBinder section = new(configuration);
        section.BindStorage(storage, environment);
        InstanceDatabase database = InstanceDatabase.Of(storage, log);
        OrleansGroupOptions options = new()
        {
            ConnectionString = database.ConnectionString,
            Groups = section.Reader.Number(nameof(options.Groups), 1, 1, Limits.GroupsMax),
            Peers = section.Reader.Number(nameof(options.Peers), 3, 1, 7),
            AllowFsyncOff = storage.AllowFsyncOff,
            DurabilityMarker = new()
            {
                TrustStorage = storage.TrustStorage,
                LosslessFailovers = storage.LosslessFailovers,
                AcceptsReset = environment.IsDevelopmentOrTest(),
                Folder = InstanceFolderResolver.MarkersIn(InstanceFolderResolver.Choose(storage, database.ConnectionString, log)),
            },
        };
        if (services is not null)
            section.Validate(services, log);
        options = configure?.Invoke(options) ?? options;
        options.Validate();
        foreach (string used in options.Databases.Values.Append(options.ConnectionString))
            DatabaseRoute.SetResettable(used, environment.IsDevelopmentOrTest());

        options = options with { Replica = options.Replica with { MaxConfigurationMiB = storage.MaxConfigurationMiB } };
        // The credentials apply only to their own database.
        return options.ConnectionString == database.ConnectionString ? options with { Login = database.Login } : options;
    }
}
