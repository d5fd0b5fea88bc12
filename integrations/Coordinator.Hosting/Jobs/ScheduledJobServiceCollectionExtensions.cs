using Coordinator.Client.Connection;
using Coordinator.Client.Settings;
using Coordinator.Contracts;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Coordinator.Hosting;

/// <summary>
/// Provides extension methods that register scheduled jobs. Each run of a job is started by only one instance of the
/// application.
/// </summary>
public static class ScheduledJobServiceCollectionExtensions
{
    /// <summary>
    /// Registers a job that runs on a schedule. Each run executes on one of the instances that register the same name.
    /// </summary>
    /// <remarks>
    /// A <see cref="Client.CoordinatorClient"/> must be registered. You can call this method several times with
    /// different names.
    /// </remarks>
    /// <typeparam name="TJob">The type of the job.</typeparam>
    /// <param name="services">The service collection.</param>
    /// <param name="name">
    /// The name of the job and of the lock that its runs hold, such as <c>billing/nightly</c>.
    /// </param>
    /// <param name="configure">
    /// A callback that sets the options. It must set <see cref="ScheduledJobOptions.Schedule"/>.
    /// </param>
    /// <returns>The service collection, so that calls can be chained.</returns>
    /// <exception cref="ArgumentException">
    /// <paramref name="name"/> is invalid or is already used by another job.
    /// </exception>
    /// <example>
    /// <code>
    /// builder.Services.AddScheduledJob&lt;Billing&gt;("billing/nightly", job =&gt; job.Schedule = "0 2 * * *");
    /// </code>
    /// </example>
    public static IServiceCollection AddScheduledJob<TJob>(
        this IServiceCollection services, string name, Action<ScheduledJobOptions> configure)
        where TJob : ScheduledJob
    {
        ArgumentNullException.ThrowIfNull(configure);
        return Add<TJob>(services, name, null, configure);
    }

    /// <summary>
    /// Registers a job that runs on a schedule, with options from a configuration section. Each run executes on one of
    /// the instances that register the same name.
    /// </summary>
    /// <remarks>
    /// A <see cref="Client.CoordinatorClient"/> must be registered. You can call this method several times with
    /// different names.
    /// </remarks>
    /// <typeparam name="TJob">The type of the job.</typeparam>
    /// <param name="services">The service collection.</param>
    /// <param name="name">
    /// The name of the job and of the lock that its runs hold, such as <c>billing/nightly</c>.
    /// </param>
    /// <param name="section">
    /// The section that contains the <see cref="ScheduledJobOptions"/> by property name. Unknown keys are rejected,
    /// because they are usually misspelled options. Changes to the section take effect without a restart, except for
    /// <see cref="ScheduledJobOptions.ClientKey"/>. A run in progress keeps the options that it started with.
    /// </param>
    /// <param name="configure">An optional callback that runs each time after the section has been applied.</param>
    /// <returns>The service collection, so that calls can be chained.</returns>
    /// <exception cref="ArgumentException">
    /// <paramref name="name"/> is invalid or is already used by another job.
    /// </exception>
    public static IServiceCollection AddScheduledJob<TJob>(
        this IServiceCollection services, string name, IConfigurationSection section, Action<ScheduledJobOptions>? configure = null)
        where TJob : ScheduledJob
    {
        ArgumentNullException.ThrowIfNull(section);
        return Add<TJob>(services, name, section, configure);
    }

    private static IServiceCollection Add<TJob>(
        IServiceCollection services, string name, IConfigurationSection? section, Action<ScheduledJobOptions>? configure)
        where TJob : ScheduledJob
    {
        ArgumentNullException.ThrowIfNull(services);
        if (ResourceName.Problem(name) is { } problem)
            throw new ArgumentException($"\"{name}\" is not a valid job name. {problem}", nameof(name));
        if (services.Any(service => service.ServiceType == typeof(JobDefinition) && ((JobDefinition)service.ImplementationInstance!).Name == name))
            throw new ArgumentException($"A job named \"{name}\" is already registered.", nameof(name));

        OptionsBuilder<ScheduledJobOptions> options = services.AddOptions<ScheduledJobOptions>(name).ValidateOnStart();
        if (section is not null)
            options.BindStrictly(section, isMonitored: false);
        if (configure is not null)
            options.Configure(configure);
        services.AddSingleton<IValidateOptions<ScheduledJobOptions>>(new JobOptionsValidator(name, section?.Path));
        services.AddSingleton(new JobDefinition(name, provider => provider.GetRequiredService<TJob>()));
        services.TryAddScoped<TJob>();
        services.AddBackgroundWork();
        services.TryAddSingleton<LocalJobRegistry>();
        if (DesignTimeDetector.IsActive)
            return services;
        services.TryAddEnumerable(ServiceDescriptor.Singleton<IHostedService, JobRunner>(provider => new JobRunner(
            provider.GetServices<JobDefinition>(),
            provider.GetRequiredService<LocalJobRegistry>(),
            provider,
            provider.GetRequiredService<EffectiveBackgroundWorkOptions>(),
            provider.GetRequiredService<IServiceScopeFactory>(),
            provider.GetRequiredService<LeaderServiceStopSignal>(),
            provider.GetRequiredService<IOptions<HostOptions>>().Value.ShutdownTimeout,
            TestClusterClock.Resolve(provider),
            provider.GetRequiredService<ILoggerFactory>().CreateLogger(LeaderServiceLog.Category))));
        return services;
    }
}
