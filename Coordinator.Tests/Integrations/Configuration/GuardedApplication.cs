using System.Collections.Concurrent;
using System.ComponentModel.DataAnnotations;
using Coordinator.Client;
using Coordinator.Configuration;
using Coordinator.Hosting;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Coordinator.Tests.Integrations.Configuration;

/// <summary>An application with validated options, for the tests of invalid stored values.</summary>
internal sealed class GuardedApplication(IHost host)
{
    public IServiceProvider Services => host.Services;

    public StoreOptions Store => Services.GetRequiredService<IOptionsMonitor<StoreOptions>>().CurrentValue;

    public IConfiguration Configuration => Services.GetRequiredService<IConfiguration>();

    public static void AddOptions(HostApplicationBuilder builder)
    {
        builder.Logging.AddConfiguration(builder.Configuration.GetSection("Logging"));
        builder.Services.AddHealthChecks();
        builder.Services.AddOptions<StoreOptions>().BindConfiguration("Store").ValidateDataAnnotations()
            .Validate(store => store.Min <= store.Max, "Min exceeds Max.")
            .Validate(store => (store.User is null) == (store.Password is null), "A user needs a password.")
            .ValidateOnStart();
    }

    /// <summary>
    /// Stores invalid values while an instance runs, and then starts another instance. Both must use the last valid
    /// values until the stored ones are corrected.
    /// </summary>
    /// <param name="stored">The settings, which already have the name "first" and the schedule "0 2 * * *".</param>
    /// <param name="start">Starts an instance with the given services.</param>
    public static async Task AssertSurvivesInvalidValuesAsync(
        CoordinatorConfiguration stored, string prefix, Func<Action<HostApplicationBuilder>, Task<IHost>> start)
    {
        string job = $"{prefix}nightly";
        ConcurrentQueue<string> runs = [];
        GuardedApplication running = new(await start(AddServices));
        await stored.PutAsync($"{prefix}Store/Items", "20");
        await stored.PutAsync($"{prefix}Logging/LogLevel/Default", "Warning");
        await running.CatchUpAsync(stored, prefix);

        await stored.PutAsync($"{prefix}Store/Items", "2O");
        await stored.PutAsync($"{prefix}Job/Schedule", "0 25 * * *");
        await stored.PutAsync($"{prefix}Logging/LogLevel/Default", "Warnng");
        await stored.PutAsync($"{prefix}Store/Items", "5000");
        await stored.PutAsync($"{prefix}Store/Name", "second");
        await UntilAsync(() => running.Store.Name == "second");
        GuardedApplication started = new(await start(AddServices));

        string[] invalid = [$"{prefix}Job/Schedule", $"{prefix}Logging/LogLevel/Default", $"{prefix}Store/Items"];
        foreach (GuardedApplication instance in new[] { running, started })
        {
            Assert.Equal((20, "second"), (instance.Store.Items, instance.Store.Name));
            Assert.Equal(LogLevel.Warning, instance.Services.GetRequiredService<IOptionsMonitor<LoggerFilterOptions>>().CurrentValue.Rules[0].LogLevel);
            await instance.AssertRejectsAsync(invalid);
        }
        StoreOptions initial = started.Services.GetRequiredService<IOptions<StoreOptions>>().Value;
        Assert.Equal((20, "second"), (initial.Items, initial.Name));
        await UntilAsync(async () =>
            (await stored.FindInstancesAsync(prefix)).Where(same => same.RejectedKeys.SequenceEqual(invalid)).Sum(same => same.Count) == 2);
        CoordinatorJobs jobs = started.Services.GetRequiredService<CoordinatorClient>().Jobs;
        await UntilAsync(async () => (await jobs.GetAsync(job))?.Schedule == "0 2 * * *");
        await jobs.RunNowAsync(job);
        await UntilAsync(() => runs.Contains("second"));

        await stored.Transaction()
            .Then(Step.Put(invalid[0], "0 5 * * *"), Step.Delete(invalid[1]), Step.Put(invalid[2], "50")).ExecuteAsync();
        await UntilAsync(() => running.Store.Items == 50 && started.Store.Items == 50);
        await UntilAsync(async () => (await jobs.GetAsync(job))?.Schedule == "0 5 * * *");
        await running.AssertRejectsAsync();
        await started.AssertRejectsAsync();

        void AddServices(HostApplicationBuilder builder)
        {
            AddOptions(builder);
            builder.Services.AddScheduledJob(
                job, builder.Configuration.GetSection("Job"), (IOptionsMonitor<StoreOptions> store) => runs.Enqueue(store.CurrentValue.Name!));
        }
    }

    /// <summary>Waits until the application has handled all earlier writes under a prefix.</summary>
    public async Task CatchUpAsync(CoordinatorConfiguration stored, string prefix)
    {
        string marker = Guid.NewGuid().ToString("N");
        await stored.PutAsync($"{prefix}Store/Marker", marker);
        await UntilAsync(() => Store.Marker == marker);
    }

    public async Task<HealthReportEntry> CheckHealthAsync() =>
        (await Services.GetRequiredService<HealthCheckService>().CheckHealthAsync()).Entries["coordinator-settings"];

    /// <summary>Asserts that the health check names exactly the given keys.</summary>
    public async Task AssertRejectsAsync(params string[] keys)
    {
        HealthReportEntry health = await CheckHealthAsync();
        Assert.Equal(
            keys.Length == 0
                ? (HealthStatus.Healthy, "The instance uses all stored settings.")
                : (HealthStatus.Degraded,
                    $"These keys have invalid values that the instance does not use: {string.Join(", ", keys)}. The application's log has the errors."),
            (health.Status, health.Description));
    }
}

internal sealed class StoreOptions
{
    [Range(1, 1000)]
    public int Items { get; set; } = 1;

    [Required]
    public string? Name { get; set; }

    public int Min { get; set; }

    public int Max { get; set; } = 100;

    public string? User { get; set; }

    public Dictionary<string, int> Limits { get; } = [];

    public string? Password { get; set; }

    public string? Marker { get; set; }

    public List<int> Sizes { get; } = [];
}
