using Coordinator.Client.Settings;
using Coordinator.Contracts;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Coordinator.Hosting;

/// <summary>Adds jobs that are due by a schedule, and of which one instance of the application starts each run.</summary>
public static class ScheduledJobServiceCollectionExtensions
{
    /// <summary>
    /// Runs <typeparamref name="TJob"/> by a schedule, each run on one instance of all that use <paramref name="name"/>. It needs a
    /// <see cref="Client.CoordinatorClient"/> among the services. May be called for several names.
    /// </summary>
    /// <param name="name">Of the job, and of the lock that its runs hold, such as "billing/nightly".</param>
    /// <param name="configure">Sets <see cref="ScheduledJobOptions.Schedule"/> at the least.</param>
    /// <exception cref="ArgumentException">The name is none, or another job has it.</exception>
    /// <example><code>
    /// builder.Services.AddScheduledJob&lt;Billing&gt;("billing/nightly", job =&gt; job.Schedule = "0 2 * * *");
    /// </code></example>
    public static IServiceCollection AddScheduledJob<TJob>(
        this IServiceCollection services, string name, Action<ScheduledJobOptions> configure)
        where TJob : ScheduledJob
    {
        ArgumentNullException.ThrowIfNull(configure);
        return Add<TJob>(services, name, null, configure);
    }

    /// <summary>As the other one, with options from a section of the configuration.</summary>
    /// <param name="section">
    /// It has each option of <see cref="ScheduledJobOptions"/> by its name. Anything else in it is refused, as it is most likely a misspelt
    /// option.
    /// </param>
    /// <param name="configure">Applied after the section.</param>
    /// <inheritdoc cref="AddScheduledJob{TJob}(IServiceCollection, string, Action{ScheduledJobOptions})"/>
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
            throw new ArgumentException($"\"{name}\" can't be the name of a job. {problem}", nameof(name));
        if (services.Any(service => service.ServiceType == typeof(JobDefinition) && ((JobDefinition)service.ImplementationInstance!).Name == name))
            throw new ArgumentException($"There is a job \"{name}\" already.", nameof(name));

        OptionsBuilder<ScheduledJobOptions> options = services.AddOptions<ScheduledJobOptions>(name).ValidateOnStart();
        if (section is not null)
            options.Configure(read => Read(section, name, read));
        if (configure is not null)
            options.Configure(configure);
        services.AddSingleton<IValidateOptions<ScheduledJobOptions>>(new JobOptionsValidation(name, section?.Path));
        services.AddSingleton(new JobDefinition(name, provider => provider.GetRequiredService<TJob>()));
        services.TryAddScoped<TJob>();
        services.TryAddSingleton<LeadersStopping>();
        services.TryAddSingleton<JobStates>();
        services.TryAddEnumerable(ServiceDescriptor.Singleton<IHostedService, JobRunner>(provider => new JobRunner(
            provider.GetServices<JobDefinition>(),
            provider.GetRequiredService<JobStates>(),
            provider,
            provider.GetRequiredService<IOptionsMonitor<ScheduledJobOptions>>(),
            provider.GetRequiredService<IServiceScopeFactory>(),
            provider.GetRequiredService<LeadersStopping>(),
            provider.GetRequiredService<IOptions<HostOptions>>().Value.ShutdownTimeout,
            provider.GetService<TimeProvider>() ?? TimeProvider.System,
            provider.GetRequiredService<ILoggerFactory>().CreateLogger(LeaderLog.Category))));
        return services;
    }

    private static void Read(IConfigurationSection section, string name, ScheduledJobOptions options)
    {
        IReadOnlyList<string> problems = OptionsBinder.Bind(section, options);
        if (problems.Count > 0)
            throw new OptionsValidationException(name, typeof(ScheduledJobOptions), problems);
    }
}
