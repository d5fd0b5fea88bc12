using Microsoft.Extensions.DependencyInjection.Extensions;
using Orleans;
using Orleans.Configuration;
using Orleans.Hosting;
using Polly;

namespace Coordinator.Server.Instances.Direct;

/// <summary>
/// Reduces the startup time, background work and memory of Orleans in an application instance, whose silo has only a
/// few grains. None of these settings affects failure detection.
/// </summary>
internal static class OrleansFootprintTuning
{
    public static void Configure(ISiloBuilder silo)
    {
        // This analysis only reports slow grain calls.
        silo.Configure<SiloMessagingOptions>(messaging => messaging.GrainWorkloadAnalysisPeriod = TimeSpan.FromMinutes(1));
        // Orleans otherwise formats all of its options for messages that an instance never logs.
        silo.Services.RemoveAll<IOptionFormatter>();
        // Orleans retries placement with Polly. The default builder adds Polly's logging and metrics to each attempt.
        silo.Services.AddTransient(_ => new ResiliencePipelineBuilder());
    }
}
