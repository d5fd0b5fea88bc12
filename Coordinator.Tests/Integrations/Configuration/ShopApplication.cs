using System.Collections.Concurrent;
using System.ComponentModel.DataAnnotations;
using Coordinator.Configuration;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;

namespace Coordinator.Tests.Integrations.Configuration;

/// <summary>
/// A sample application that reloads its settings from Coordinator. It has validated options, and a health check that
/// fails when the item count is 13.
/// </summary>
internal sealed class ShopApplication : IAsyncDisposable
{
    private readonly IHost _host;
    private readonly IOptionsMonitor<ShopOptions> _monitor;
    private int _changes;

    private ShopApplication(IHost host, string name)
    {
        (_host, Name) = (host, name);
        _monitor = host.Services.GetRequiredService<IOptionsMonitor<ShopOptions>>();
        _monitor.OnChange(shop =>
        {
            Interlocked.Increment(ref _changes);
            Seen.Enqueue(shop.Items);
        });
    }

    public string Name { get; }

    public ShopOptions Shop => _monitor.CurrentValue;

    /// <summary>The number of change notifications that the application has received.</summary>
    public int Changes => Volatile.Read(ref _changes);

    public ConcurrentQueue<int> Seen { get; } = [];

    /// <summary>Starts the application.</summary>
    /// <param name="addresses">The server addresses, separated by commas.</param>
    /// <param name="max">The highest item count that options validation accepts.</param>
    /// <param name="fatal">The item count at which the application fails to start.</param>
    public static async Task<ShopApplication> StartAsync(
        string prefix, string addresses, string? labels = null, int max = 100, string? copy = null, int fatal = 0)
    {
        HostApplicationBuilder builder = Host.CreateApplicationBuilder(new HostApplicationBuilderSettings { DisableDefaults = true });
        string name = $"{prefix}-{Guid.NewGuid():N}";
        builder.Configuration.AddInMemoryCollection(
            [new("Coordinator:Endpoints", addresses), new("Coordinator:Labels", labels), new("Coordinator:ClientName", name)]);
        TimeSpan timeout = File.Exists(copy) ? TimeSpan.FromSeconds(2) : InProcessGroupFixture.WaitTimeout;
        await Task.Run(() => builder.Configuration.AddCoordinator(prefix, options => (options.CacheFile, options.StartTimeout) = (copy, timeout)));
        builder.Services.AddOptions<ShopOptions>().BindConfiguration("Shop").ValidateDataAnnotations()
            .Validate(shop => shop.Items <= max, $"At most {max} items.");
        builder.Services.AddHealthChecks().AddCheck<ShopCheck>("shop");
        builder.Services.AddHostedService(services => new Opening(services.GetRequiredService<IOptionsMonitor<ShopOptions>>(), fatal));
        IHost host = builder.Build();
        try
        {
            await host.StartAsync();
        }
        catch
        {
            await ((IAsyncDisposable)host).DisposeAsync();
            throw;
        }
        return new ShopApplication(host, name);
    }

    public async ValueTask DisposeAsync()
    {
        await _host.StopAsync();
        await ((IAsyncDisposable)_host).DisposeAsync();
    }

    private sealed class Opening(IOptionsMonitor<ShopOptions> shop, int fatal) : IHostedService
    {
        public Task StartAsync(CancellationToken cancellationToken) =>
            shop.CurrentValue.Items == fatal ? throw new InvalidOperationException("It can't open.") : Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }

    private sealed class ShopCheck(IOptionsMonitor<ShopOptions> shop) : IHealthCheck
    {
        public Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default) => Task.FromResult(
            shop.CurrentValue.Items == 13 ? HealthCheckResult.Unhealthy("With thirteen nothing works.") : HealthCheckResult.Healthy());
    }
}

internal sealed class ShopOptions
{
    [Range(1, 1000)]
    public int Items { get; set; } = 1;

    public string? Name { get; set; }

    public string? City { get; set; }
}
