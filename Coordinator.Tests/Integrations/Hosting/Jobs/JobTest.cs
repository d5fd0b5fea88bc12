using Coordinator.Client;
using Coordinator.Hosting;
using Coordinator.Testing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Coordinator.Tests.Integrations.Hosting.Jobs;

/// <summary>
/// A base class for scheduled job tests. It provides a test cluster on virtual time that starts at midnight, and starts
/// application instances whose job is due hourly by default.
/// </summary>
public abstract class JobTest(TimeSpan? inactivityTimeout = null) : IAsyncLifetime
{
    private protected const string Name = "billing/hourly";
    private protected static readonly DateTimeOffset Midnight = new(2026, 3, 2, 0, 0, 0, TimeSpan.Zero);
    private protected static readonly TimeSpan Hour = TimeSpan.FromHours(1);
    private protected static readonly TimeSpan Minute = TimeSpan.FromMinutes(1);
    private readonly List<JobInstance> _instances = [];

    private protected TestCluster Cluster { get; } = new(new TestClusterOptions
    {
        StartTime = Midnight,
        InactivityTimeout = inactivityTimeout ?? new TestClusterOptions().InactivityTimeout,
    });

    private protected JobWork Work { get; } = new();

    public Task InitializeAsync()
    {
        Work.Time = Cluster.Time;
        return Task.CompletedTask;
    }

    public async Task DisposeAsync()
    {
        Work.End();
        foreach (JobInstance instance in _instances)
            await instance.DisposeAsync();
        await Cluster.DisposeAsync();
    }

    private protected async Task<JobInstance> StartAsync(string name, Action<ScheduledJobOptions>? configure = null, TimeSpan ahead = default)
    {
        JobInstance instance = await JobInstance.StartAsync(
            Cluster, name,
            services => services.AddSingleton(Work).AddSingleton(new InstanceName(name)).AddScheduledJob<WorkingJob>(Name, job =>
            {
                job.Schedule = "0 * * * *";
                configure?.Invoke(job);
            }),
            ahead);
        _instances.Add(instance);
        return instance;
    }

    /// <summary>Starts an instance whose jobs and other services the test registers.</summary>
    private protected async Task<JobInstance> StartWithAsync(string name, Action<IServiceCollection> configure)
    {
        JobInstance instance = await JobInstance.StartAsync(
            Cluster, name, services => configure(services.AddSingleton(Work).AddSingleton(new InstanceName(name))));
        _instances.Add(instance);
        return instance;
    }

    private protected async Task<JobDescription> DescribeAsync() => (await Cluster.CreateClient().Jobs.GetAsync(Name))!;

    /// <summary>Returns the outcomes of past runs, oldest first.</summary>
    private protected async Task<IEnumerable<JobRunOutcome?>> OutcomesAsync() => (await DescribeAsync()).Runs.Reverse().Select(run => run.Outcome);

    /// <summary>
    /// Returns the problem that the instance's health check reports, or <see langword="null"/> if it is healthy.
    /// </summary>
    private protected static async Task<string?> ProblemAsync(JobInstance instance)
    {
        HealthReport report = await instance.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync();
        return report.Status == HealthStatus.Healthy ? null : report.Entries["coordinator-jobs"].Description;
    }

    private protected static DateTimeOffset[] Hours(params int[] hours) => [.. hours.Select(hour => Midnight + hour * Hour)];
}
