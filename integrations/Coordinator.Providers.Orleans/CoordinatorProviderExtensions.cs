using Coordinator.Client;
using Coordinator.Providers.Orleans.Clustering;
using Coordinator.Providers.Orleans.GrainDirectory;
using Coordinator.Providers.Orleans.Keys;
using Coordinator.Providers.Orleans.Reminders;
using Coordinator.Providers.Orleans.Settings;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Configuration;
using Orleans.GrainDirectory;
using Orleans.Hosting;
using Orleans.Messaging;
using Orleans.Runtime.Hosting;

namespace Coordinator.Providers.Orleans;

/// <summary>
/// Provides extension methods that store Orleans membership, reminders and grain directories in a Coordinator cluster
/// that runs separately from the application's silos.
/// </summary>
/// <remarks>
/// The providers of a host share one <see cref="CoordinatorClient"/>, which is also available to its grains and
/// services.
/// </remarks>
public static class CoordinatorProviderExtensions
{
    private const string Clustering = "Coordinator's clustering";
    private const string ReminderService = "Coordinator's reminder service";

    /// <summary>Configures a silo to use a membership table in Coordinator.</summary>
    /// <param name="builder">The silo builder.</param>
    /// <param name="configure">
    /// A callback that sets the options, or <see langword="null"/> to use a local Coordinator server on the default
    /// port.
    /// </param>
    /// <returns>The builder, so that calls can be chained.</returns>
    public static ISiloBuilder UseCoordinatorClustering(
        this ISiloBuilder builder, Action<CoordinatorProviderOptions>? configure = null) => builder.AddClustering(null, configure);

    /// <summary>
    /// Configures a silo to use a membership table in Coordinator, with options from a configuration section.
    /// </summary>
    /// <param name="builder">The silo builder.</param>
    /// <param name="section">
    /// The section that contains the <see cref="CoordinatorProviderOptions"/> and
    /// <see cref="CoordinatorClientOptions"/>, such as <c>Endpoints</c>, by property name.
    /// </param>
    /// <returns>The builder, so that calls can be chained.</returns>
    public static ISiloBuilder UseCoordinatorClustering(this ISiloBuilder builder, IConfigurationSection section) =>
        builder.AddClustering(section ?? throw new ArgumentNullException(nameof(section)), null);

    /// <summary>Configures an Orleans client to discover silos through the membership table in Coordinator.</summary>
    /// <param name="builder">The client builder.</param>
    /// <param name="configure">
    /// A callback that sets the options, or <see langword="null"/> to use a local Coordinator server on the default
    /// port.
    /// </param>
    /// <returns>The builder, so that calls can be chained.</returns>
    public static IClientBuilder UseCoordinatorClustering(
        this IClientBuilder builder, Action<CoordinatorProviderOptions>? configure = null) => builder.AddClustering(null, configure);

    /// <summary>
    /// Configures an Orleans client to discover silos through the membership table in Coordinator, with options from a
    /// configuration section.
    /// </summary>
    /// <param name="builder">The client builder.</param>
    /// <param name="section">
    /// The section that contains the <see cref="CoordinatorProviderOptions"/> and
    /// <see cref="CoordinatorClientOptions"/>, such as <c>Endpoints</c>, by property name.
    /// </param>
    /// <returns>The builder, so that calls can be chained.</returns>
    public static IClientBuilder UseCoordinatorClustering(this IClientBuilder builder, IConfigurationSection section) =>
        builder.AddClustering(section ?? throw new ArgumentNullException(nameof(section)), null);

    /// <summary>Configures a silo to store reminders in Coordinator.</summary>
    /// <inheritdoc cref="UseCoordinatorClustering(ISiloBuilder,Action{CoordinatorProviderOptions})"/>
    public static ISiloBuilder UseCoordinatorReminderService(
        this ISiloBuilder builder, Action<CoordinatorProviderOptions>? configure = null) => builder.AddReminders(null, configure);

    /// <summary>
    /// Configures a silo to store reminders in Coordinator, with options from a configuration section.
    /// </summary>
    /// <inheritdoc cref="UseCoordinatorClustering(ISiloBuilder,IConfigurationSection)"/>
    public static ISiloBuilder UseCoordinatorReminderService(this ISiloBuilder builder, IConfigurationSection section) =>
        builder.AddReminders(section ?? throw new ArgumentNullException(nameof(section)), null);

    /// <summary>
    /// Configures a silo to use Coordinator as the default grain directory. A grain class can still select another
    /// directory.
    /// </summary>
    /// <inheritdoc cref="UseCoordinatorClustering(ISiloBuilder,Action{CoordinatorProviderOptions})"/>
    public static ISiloBuilder UseCoordinatorGrainDirectory(
        this ISiloBuilder builder, Action<CoordinatorProviderOptions>? configure = null) =>
        builder.AddDirectory(GrainDirectoryAttribute.DEFAULT_GRAIN_DIRECTORY, null, configure);

    /// <summary>
    /// Configures a silo to use Coordinator as the default grain directory, with options from a configuration section.
    /// A grain class can still select another directory.
    /// </summary>
    /// <inheritdoc cref="UseCoordinatorClustering(ISiloBuilder,IConfigurationSection)"/>
    public static ISiloBuilder UseCoordinatorGrainDirectory(this ISiloBuilder builder, IConfigurationSection section) =>
        builder.AddCoordinatorGrainDirectory(GrainDirectoryAttribute.DEFAULT_GRAIN_DIRECTORY, section);

    /// <summary>
    /// Adds a named grain directory in Coordinator, which grain classes select with
    /// <see cref="GrainDirectoryAttribute"/>.
    /// </summary>
    /// <param name="builder">The silo builder.</param>
    /// <param name="name">The name of the directory.</param>
    /// <param name="configure">
    /// A callback that sets the options, or <see langword="null"/> to use a local Coordinator server on the default
    /// port.
    /// </param>
    /// <returns>The builder, so that calls can be chained.</returns>
    public static ISiloBuilder AddCoordinatorGrainDirectory(
        this ISiloBuilder builder, string name, Action<CoordinatorProviderOptions>? configure = null) =>
        builder.AddDirectory(name, null, configure);

    /// <summary>
    /// Adds a named grain directory in Coordinator with options from a configuration section. Grain classes select it
    /// with <see cref="GrainDirectoryAttribute"/>.
    /// </summary>
    /// <param name="builder">The silo builder.</param>
    /// <param name="name">The name of the directory.</param>
    /// <param name="section">
    /// The section that contains the <see cref="CoordinatorProviderOptions"/> and
    /// <see cref="CoordinatorClientOptions"/>, such as <c>Endpoints</c>, by property name.
    /// </param>
    /// <returns>The builder, so that calls can be chained.</returns>
    public static ISiloBuilder AddCoordinatorGrainDirectory(this ISiloBuilder builder, string name, IConfigurationSection section) =>
        builder.AddDirectory(name, section ?? throw new ArgumentNullException(nameof(section)), null);

    private static ISiloBuilder AddClustering(
        this ISiloBuilder builder, IConfigurationSection? section, Action<CoordinatorProviderOptions>? configure)
    {
        ArgumentNullException.ThrowIfNull(builder);
        AddProvider(builder.Services, Clustering, section, configure);
        builder.Services.AddSingleton<IMembershipTable>(services =>
            new CoordinatorMembershipTable(ClientOf(services, Clustering), KeysOf(services, Clustering)));
        return builder;
    }

    private static IClientBuilder AddClustering(
        this IClientBuilder builder, IConfigurationSection? section, Action<CoordinatorProviderOptions>? configure)
    {
        ArgumentNullException.ThrowIfNull(builder);
        AddProvider(builder.Services, Clustering, section, configure);
        builder.Services.AddSingleton<IGatewayListProvider>(services => new CoordinatorGatewayListProvider(
            ClientOf(services, Clustering), KeysOf(services, Clustering),
            services.GetRequiredService<IOptions<GatewayOptions>>().Value.GatewayListRefreshPeriod));
        return builder;
    }

    private static ISiloBuilder AddReminders(
        this ISiloBuilder builder, IConfigurationSection? section, Action<CoordinatorProviderOptions>? configure)
    {
        ArgumentNullException.ThrowIfNull(builder);
        AddProvider(builder.Services, ReminderService, section, configure);
        builder.AddReminders();
        builder.Services.AddSingleton<IReminderTable>(services =>
            new CoordinatorReminderTable(ClientOf(services, ReminderService), KeysOf(services, ReminderService)));
        return builder;
    }

    private static ISiloBuilder AddDirectory(
        this ISiloBuilder builder, string name, IConfigurationSection? section, Action<CoordinatorProviderOptions>? configure)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrEmpty(name);
        string provider = $"Coordinator's grain directory \"{name}\"";
        AddProvider(builder.Services, provider, section, configure);
        return builder.AddGrainDirectory(name, (services, _) => ActivatorUtilities.CreateInstance<CoordinatorGrainDirectory>(
            services, ClientOf(services, provider), KeysOf(services, provider).Directory(name)));
    }

    private static void AddProvider(
        IServiceCollection services, string provider, IConfigurationSection? section, Action<CoordinatorProviderOptions>? configure)
    {
        OptionsBuilder<CoordinatorProviderOptions> options = services.AddOptions<CoordinatorProviderOptions>(provider);
        if (section is not null)
        {
            options.Configure<IServiceProvider>((read, built) =>
                ProviderSectionBinder.Read(section, provider, read, built.GetService<IConfiguration>() as IConfigurationRoot));
        }
        if (configure is not null)
            options.Configure(configure);
        SharedClientRegistration.Add(services, provider);
        services.AddSingleton<IConfigurationValidator>(built => new ProviderConfigurationValidator(services, built, provider));
    }

    private static CoordinatorClient ClientOf(IServiceProvider services, string provider) =>
        services.GetCoordinatorClient(OptionsOf(services, provider));

    private static OrleansKeyLayout KeysOf(IServiceProvider services, string provider) =>
        new(OptionsOf(services, provider).KeyPrefix, services.GetRequiredService<IOptions<ClusterOptions>>().Value);

    private static CoordinatorProviderOptions OptionsOf(IServiceProvider services, string provider) =>
        services.GetRequiredService<IOptionsMonitor<CoordinatorProviderOptions>>().Get(provider);
}
