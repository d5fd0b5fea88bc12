using Coordinator.Client;
using Coordinator.Client.Settings;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Coordinator.Hosting;

/// <summary>
/// Makes <see cref="CoordinatorClient"/> a service: one for the process, with the application's logging, whose options are
/// checked when the host starts, and which ends with the host.
/// </summary>
public static class CoordinatorServiceCollectionExtensions
{
    /// <summary>The client that services get without a key.</summary>
    /// <param name="configure">Null: as its options are by default.</param>
    public static IServiceCollection AddCoordinatorClient(
        this IServiceCollection services, Action<CoordinatorClientOptions>? configure = null) =>
        Add(services, null, null, configure);

    /// <summary>The client that services get without a key, as a section of the configuration says.</summary>
    /// <param name="section">
    /// It has each option of <see cref="CoordinatorClientOptions"/> by its name. Anything else in it is refused, as it is most
    /// likely a misspelt option.
    /// </param>
    /// <param name="configure">Applied after the section.</param>
    public static IServiceCollection AddCoordinatorClient(
        this IServiceCollection services, IConfigurationSection section, Action<CoordinatorClientOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(section);
        return Add(services, null, section, configure);
    }

    /// <summary>The client of one of several clusters, for services that ask for <paramref name="key"/>.</summary>
    /// <inheritdoc cref="AddCoordinatorClient(IServiceCollection, Action{CoordinatorClientOptions})"/>
    public static IServiceCollection AddKeyedCoordinatorClient(
        this IServiceCollection services, string key, Action<CoordinatorClientOptions>? configure = null)
    {
        ArgumentException.ThrowIfNullOrEmpty(key);
        return Add(services, key, null, configure);
    }

    /// <summary>The client of one of several clusters, for services that ask for <paramref name="key"/>.</summary>
    /// <inheritdoc cref="AddCoordinatorClient(IServiceCollection, IConfigurationSection, Action{CoordinatorClientOptions})"/>
    public static IServiceCollection AddKeyedCoordinatorClient(
        this IServiceCollection services, string key, IConfigurationSection section,
        Action<CoordinatorClientOptions>? configure = null)
    {
        ArgumentException.ThrowIfNullOrEmpty(key);
        ArgumentNullException.ThrowIfNull(section);
        return Add(services, key, section, configure);
    }

    /// <exception cref="InvalidOperationException">There is none. The message says what to write.</exception>
    internal static CoordinatorClient GetCoordinatorClient(this IServiceProvider services, string? key) => key is null
        ? services.GetService<CoordinatorClient>() ?? throw new InvalidOperationException(
            "There is no CoordinatorClient among the services: call builder.AddCoordinator, or builder.Services.AddCoordinatorClient.")
        : services.GetKeyedService<CoordinatorClient>(key) ?? throw new InvalidOperationException(
            $"There is no CoordinatorClient with the key \"{key}\": add it with AddKeyedCoordinatorClient, or correct ClientKey.");

    private static IServiceCollection Add(
        IServiceCollection services, string? key, IConfigurationSection? section, Action<CoordinatorClientOptions>? configure)
    {
        ArgumentNullException.ThrowIfNull(services);
        string name = key ?? Options.DefaultName;
        OptionsBuilder<CoordinatorClientOptions> options = services.AddOptions<CoordinatorClientOptions>(name).ValidateOnStart();
        if (section is not null)
            options.Configure<IServiceProvider>((read, provider) => Read(section, provider.GetService<IConfiguration>() as IConfigurationRoot, name, read));
        if (configure is not null)
            options.Configure(configure);
        options.PostConfigure<ILoggerFactory>((read, loggers) => read.LoggerFactory ??= loggers);
        services.AddSingleton<IValidateOptions<CoordinatorClientOptions>>(new ClientOptionsValidation(name, section?.Path));
        // The one of the application's own silo gives way.
        if (key is null && services.Any(service => service.ServiceType == typeof(ClientOfSilo)))
            services.RemoveAll<ClientOfSilo>().RemoveAll<CoordinatorClient>();
        if (key is null)
            services.TryAddSingleton(provider => Create(provider, name));
        else
            services.TryAddKeyedSingleton(key, (provider, _) => Create(provider, name));
        return services;
    }

    private static void Read(IConfigurationSection section, IConfigurationRoot? sources, string name, CoordinatorClientOptions options)
    {
        IReadOnlyList<string> problems = OptionsBinder.BindClient(section, options, sources);
        if (problems.Count > 0)
            throw new OptionsValidationException(name, typeof(CoordinatorClientOptions), problems);
    }

    private static CoordinatorClient Create(IServiceProvider services, string name) =>
        new(services.GetRequiredService<IOptionsMonitor<CoordinatorClientOptions>>().Get(name));
}
