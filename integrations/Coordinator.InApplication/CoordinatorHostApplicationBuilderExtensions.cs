using Coordinator.Client;
using Coordinator.Configuration.Provider;
using Coordinator.Hosting;
using Coordinator.InApplication;
using Coordinator.Silo.Http;
using Coordinator.Silo.Orleans;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Npgsql;

namespace Microsoft.Extensions.Hosting;

/// <summary>Locks, leader election and settings in an application's own instances.</summary>
public static class CoordinatorHostApplicationBuilderExtensions
{
    private const string NoDataSource = "There is no data source.";

    /// <summary>
    /// Makes <see cref="CoordinatorClient"/> a service, with nothing to run beside the application: its instances find each other by
    /// their PostgreSQL database, and keep there who holds what. The same line is in all of them.
    /// </summary>
    /// <param name="connectionName">The name of a connection string: of <c>ConnectionStrings</c> in the configuration.</param>
    /// <param name="configure">Null: as the options are by default.</param>
    public static IHostApplicationBuilder AddCoordinator(
        this IHostApplicationBuilder builder, string connectionName, Action<InstanceOptions>? configure = null)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(connectionName);
        return Add(
            builder,
            (options, configuration, _) =>
            {
                options.ConnectionString = configuration.GetConnectionString(connectionName) ?? "";
                options.ReadAgain = () => configuration.GetConnectionString(connectionName);
            },
            configure,
            $"There is no connection string named \"{connectionName}\": set ConnectionStrings:{connectionName} in appsettings.json, or "
            + $"ConnectionStrings__{connectionName} in the environment.");
    }

    /// <inheritdoc cref="AddCoordinator(IHostApplicationBuilder, string, Action{InstanceOptions})"/>
    /// <param name="dataSource">
    /// The application's own, with all that it logs in with: passwords that are renewed, certificates, several hosts of one replicated server.
    /// Connections are made beside its pool, so that neither can use up the other's.
    /// </param>
    public static IHostApplicationBuilder AddCoordinator(
        this IHostApplicationBuilder builder, NpgsqlDataSource dataSource, Action<InstanceOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(dataSource);
        return Add(builder, (options, _, _) => options.DataSource = dataSource, configure, NoDataSource);
    }

    /// <inheritdoc cref="AddCoordinator(IHostApplicationBuilder, NpgsqlDataSource, Action{InstanceOptions})"/>
    /// <param name="dataSource">Finds it among the application's services, such as with <c>GetRequiredService</c>.</param>
    public static IHostApplicationBuilder AddCoordinator(
        this IHostApplicationBuilder builder, Func<IServiceProvider, NpgsqlDataSource> dataSource, Action<InstanceOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(dataSource);
        return Add(
            builder,
            (options, _, services) => options.DataSource = dataSource(services ?? throw new InvalidOperationException(
                "The settings are read before there are services: give AddCoordinator the data source itself, or the name of a connection string.")),
            configure, NoDataSource);
    }

    private static IHostApplicationBuilder Add(
        IHostApplicationBuilder builder, Action<InstanceOptions, IConfiguration, IServiceProvider?> connect, Action<InstanceOptions>? configure, string noDatabase)
    {
        ArgumentNullException.ThrowIfNull(builder);
        if (builder.Services.Any(service => service.ServiceType == typeof(InstanceSilo)))
            throw new InvalidOperationException("AddCoordinator has been called already: an application takes part in one cluster.");
        builder.Services.AddOptions<InstanceOptions>()
            .Configure<IServiceProvider>((options, services) =>
            {
                IConfiguration configuration = services.GetRequiredService<IConfiguration>();
                connect(options, configuration, services);
                // For one start, without a change of the program.
                options.TrustStorage = configuration.GetValue("Coordinator:TrustStorage", false);
                configure?.Invoke(options);
            })
            .Validate(HasDatabase, noDatabase)
            .ValidateOnStart();
        InstanceSettings settings = new(() =>
        {
            InstanceOptions options = new();
            connect(options, builder.Configuration, null);
            configure?.Invoke(options);
            return HasDatabase(options) ? options : throw new InvalidOperationException(noDatabase);
        }, builder.Services);
        settings.Service.AddTo(builder.Configuration);
        builder.Services.AddSingleton(settings);
        builder.Services.AddSingleton<KnownOutage>();
        builder.Services.AddSingleton<InstanceSilo>();
        // The first to start, and the last to stop: others may need locks to start.
        builder.Services.Insert(0, ServiceDescriptor.Singleton<IHostedService>(services => services.GetRequiredService<InstanceSilo>()));
        // For MapCoordinator. By which names the application is called, it says itself.
        builder.Services.AddInterfaceServices().Configure<IConfiguration>((options, configuration) => options.AllowedHosts =
            configuration["AllowedHosts"]?.Split(';', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries) is { Length: > 0 } hosts
                ? hosts : ["*"]);
        GrainTypes.HideFromApplication(builder.Services);
        builder.Services.AddCoordinatorClient();
        builder.Services.AddOptions<CoordinatorClientOptions>()
            .PostConfigure<InstanceSilo>((options, silo) =>
                OwnService.Connect(options, silo.OpenSocketAsync));
        return builder;
    }

    private static bool HasDatabase(InstanceOptions options) => options.DataSource is not null || options.ConnectionString.Length > 0;
}
