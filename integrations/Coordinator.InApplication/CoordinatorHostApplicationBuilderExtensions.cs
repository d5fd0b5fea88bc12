using Coordinator.Client;
using Coordinator.Configuration.Provider;
using Coordinator.InApplication;
using Coordinator.Server.Instances;
using Coordinator.Settings.Binding;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Npgsql;

namespace Microsoft.Extensions.Hosting;

/// <summary>
/// Provides extension methods that host locks, leader election and settings inside an application's own instances.
/// </summary>
public static class CoordinatorHostApplicationBuilderExtensions
{
    private const string NoDataSource = "No data source was provided to AddCoordinator.";

    /// <summary>
    /// Hosts Coordinator inside the application and registers <see cref="CoordinatorClient"/> as a service.
    /// </summary>
    /// <remarks>
    /// No separate server is needed. The application's instances find each other through their PostgreSQL database and
    /// store their state in it. Make the same call in every instance. If the connection string is missing, the
    /// application fails to start. Options that code does not set come from the <c>Coordinator</c> section, in which an
    /// unknown key or an invalid value also fails the startup.
    /// </remarks>
    /// <param name="builder">The host application builder.</param>
    /// <param name="connectionName">
    /// The name of a connection string in the <c>ConnectionStrings</c> section of the configuration, or the connection
    /// string itself.
    /// </param>
    /// <param name="configure">
    /// A delegate that configures the options, or <see langword="null"/> to use the defaults.
    /// </param>
    /// <returns>The same builder, for chaining.</returns>
    /// <exception cref="ArgumentException">
    /// <paramref name="connectionName"/> is <see langword="null"/>, empty or white space.
    /// </exception>
    /// <exception cref="InvalidOperationException"><c>AddCoordinator</c> has already been called.</exception>
    public static IHostApplicationBuilder AddCoordinator(
        this IHostApplicationBuilder builder, string connectionName, Action<InstanceOptions>? configure = null)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(connectionName);
        return Add(
            builder, (options, configuration, _) => InApplicationRegistration.ReadConnectionString(options, configuration, connectionName), configure,
            InApplicationRegistration.DescribeMissingConnectionString(connectionName));
    }

    /// <summary>
    /// Hosts Coordinator inside the application, using the application's data source, and registers
    /// <see cref="CoordinatorClient"/> as a service.
    /// </summary>
    /// <remarks>
    /// Coordinator connects with the data source's settings, including rotating passwords, certificates and multiple
    /// hosts of one replicated server. Coordinator does not use the data source's connection pool, so Coordinator and
    /// the application cannot exhaust each other's connections.
    /// </remarks>
    /// <param name="builder">The host application builder.</param>
    /// <param name="dataSource">The application's data source.</param>
    /// <param name="configure">
    /// A delegate that configures the options, or <see langword="null"/> to use the defaults.
    /// </param>
    /// <returns>The same builder, for chaining.</returns>
    /// <exception cref="ArgumentNullException">
    /// <paramref name="builder"/> or <paramref name="dataSource"/> is <see langword="null"/>.
    /// </exception>
    /// <exception cref="InvalidOperationException"><c>AddCoordinator</c> has already been called.</exception>
    public static IHostApplicationBuilder AddCoordinator(
        this IHostApplicationBuilder builder, NpgsqlDataSource dataSource, Action<InstanceOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(dataSource);
        return Add(builder, (options, _, _) => options.DataSource = dataSource, configure, NoDataSource);
    }

    /// <summary>
    /// Hosts Coordinator inside the application, using a data source from its services, and registers
    /// <see cref="CoordinatorClient"/> as a service.
    /// </summary>
    /// <remarks>
    /// With this overload, settings cannot be loaded from Coordinator before the application's services are built.
    /// </remarks>
    /// <param name="builder">The host application builder.</param>
    /// <param name="dataSource">
    /// A delegate that resolves the application's data source, for example with <c>GetRequiredService</c>.
    /// </param>
    /// <param name="configure">
    /// A delegate that configures the options, or <see langword="null"/> to use the defaults.
    /// </param>
    /// <returns>The same builder, for chaining.</returns>
    /// <exception cref="ArgumentNullException">
    /// <paramref name="builder"/> or <paramref name="dataSource"/> is <see langword="null"/>.
    /// </exception>
    /// <exception cref="InvalidOperationException"><c>AddCoordinator</c> has already been called.</exception>
    public static IHostApplicationBuilder AddCoordinator(
        this IHostApplicationBuilder builder, Func<IServiceProvider, NpgsqlDataSource> dataSource, Action<InstanceOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(dataSource);
        return Add(
            builder,
            (options, _, services) => options.DataSource = dataSource(services ?? throw new InvalidOperationException(
                "The data source cannot be resolved from services, because settings are loaded before the services are built. "
                + "Pass AddCoordinator the data source itself or the name of a connection string.")),
            configure, NoDataSource);
    }

    private static IHostApplicationBuilder Add(
        IHostApplicationBuilder builder, Action<InstanceOptions, IConfiguration, IServiceProvider?> connect,
        Action<InstanceOptions>? configure, string noDatabase)
    {
        ArgumentNullException.ThrowIfNull(builder);
        IHostEnvironment environment = builder.Environment;
        void Configure(InstanceOptions options, IConfiguration configuration, IServiceProvider? services)
        {
            connect(options, configuration, services);
            CoordinatorSectionBinder section = new(configuration);
            section.BindStorage(options, environment);
            section.BindStart(options);
            section.BindNetwork(options);
            configure?.Invoke(options);
        }

        builder.Services.AddOptions<InstanceOptions>()
            .Configure<IServiceProvider>((options, services) => Configure(options, services.GetRequiredService<IConfiguration>(), services))
            .Validate<IServiceProvider>((options, services) => HasDatabase(options) || UsesTestCluster(services) || DesignTimeDetector.IsActive, noDatabase)
            .ValidateOnStart();
        InApplicationSettingsSource settings = new(() =>
        {
            InstanceOptions options = new();
            Configure(options, builder.Configuration, services: null);
            return HasDatabase(options) ? options : throw new InvalidOperationException(noDatabase);
        }, builder.Services, builder.Configuration, environment);
        InApplicationRegistration.Add(builder.Services, builder.Configuration, settings);
        builder.Services.AddSingleton<InApplicationSiloHost>();
        // Insert the silo as the first hosted service, so that it starts first and stops last. Other hosted services
        // may need locks while they start.
        builder.Services.Insert(0, ServiceDescriptor.Singleton<IHostedService>(
            services => UsesTestCluster(services) ? new NoSilo() : services.GetRequiredService<InApplicationSiloHost>()));
        builder.Services.AddOptions<CoordinatorClientOptions>()
            .PostConfigure<InApplicationSiloHost, InstanceAvailabilityTracker>((options, silo, availability) =>
            {
                InApplicationClusterAccessor.Connect(options, silo.OpenSocketAsync, availability.OpenRoute);
                availability.TakeoverProver = silo.TakeoverProver;
                availability.ReadClientName = () => options.ClientName;
                options.LocalServer = availability;
            });
        return builder;
    }

    private static bool HasDatabase(InstanceOptions options) => options.DataSource is not null || options.ConnectionString.Length > 0;

    private static bool UsesTestCluster(IServiceProvider services) =>
        InApplicationClusterAccessor.IsReplaced(services.GetRequiredService<IOptionsMonitor<CoordinatorClientOptions>>().CurrentValue);

    private sealed class NoSilo : IHostedService
    {
        public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
