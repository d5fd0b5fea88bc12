using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Statistics;

namespace Coordinator.Server.Instances;

/// <summary>
/// Reduces the background work and the memory of Orleans in an application instance, whose silo has only a few grains.
/// None of these settings affects failure detection.
/// </summary>
internal static class OrleansFootprintTuning
{
    public static void Configure(ISiloBuilder silo)
    {
        // Peer placement ignores the load statistics that Orleans otherwise sends to every silo each second.
        silo.Configure<DeploymentLoadPublisherOptions>(load => load.DeploymentLoadPublisherRefreshTime = TimeSpan.FromMinutes(1));
        // Orleans' own provider enables the runtime's event counters, which a thread then polls each second.
        silo.Services.AddSingleton<IEnvironmentStatisticsProvider>(new NoStatistics());
        // Orleans otherwise allocates about 20 MiB of caches for a million grains.
        silo.Configure<GrainDirectoryOptions>(directory => directory.CacheSize = 1_000);
        // This analysis only reports slow grain calls.
        silo.Configure<SiloMessagingOptions>(messaging => messaging.GrainWorkloadAnalysisPeriod = TimeSpan.FromMinutes(1));
        // Each read of the reminders takes dozens of statements. Orleans also reads them after every membership change.
        silo.Configure<ReminderOptions>(reminders =>
        {
            reminders.RefreshReminderListPeriod = TimeSpan.FromHours(1);
            reminders.ReminderLoadingWindow = TimeSpan.FromHours(2);
        });
    }

    private sealed class NoStatistics : IEnvironmentStatisticsProvider
    {
        public EnvironmentStatistics GetEnvironmentStatistics() => default;
    }
}
