using System.Diagnostics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Coordinator.Configuration.Provider;

/// <summary>
/// Finds the .NET host that is built with a given configuration provider, by listening to the diagnostic events that
/// the host builder raises. A configuration source has no other way to access the application's services. A failure in
/// this class never fails the host's build.
/// </summary>
internal sealed class HostBuildObserver : IObserver<DiagnosticListener>, IObserver<KeyValuePair<string, object?>>, IDisposable
{
    private const string ListenerName = "Microsoft.Extensions.Hosting";
    private const string HostBuilding = "HostBuilding";
    private const string HostBuilt = "HostBuilt";

    private readonly Lock _gate = new();
    private readonly IConfigurationProvider _provider;
    private readonly Action<IServiceCollection> _building;
    private readonly Action<IHost> _found;
    private readonly Action<Exception> _failed;
    private readonly List<IDisposable> _subscriptions = [];
    private bool _isDisposed;

    /// <summary>Subscribes to the hosting events.</summary>
    /// <param name="building">
    /// Called before the host is built, and can still add services. <c>HostBuilder</c> raises that event before it
    /// creates its own configuration providers, so they miss the event.
    /// </param>
    /// <param name="found">Called with the built host.</param>
    /// <param name="failed">Called if one of the other callbacks throws.</param>
    public HostBuildObserver(IConfigurationProvider provider, Action<IServiceCollection> building, Action<IHost> found, Action<Exception> failed)
    {
        _provider = provider;
        _building = building;
        _found = found;
        _failed = failed;
        Keep(DiagnosticListener.AllListeners.Subscribe(this));
    }

    public void OnNext(DiagnosticListener value)
    {
        if (value.Name == ListenerName)
            Keep(value.Subscribe(this, name => name is HostBuilt or HostBuilding));
    }

    public void OnNext(KeyValuePair<string, object?> value)
    {
        if (value is (HostBuilding, IHostBuilder builder))
        {
            builder.ConfigureServices((context, services) => Guard(() =>
            {
                if (Uses(context.Configuration))
                    _building(services);
            }));
        }
        else if (value is (HostBuilt, IHost host))
        {
            Guard(() =>
            {
                if (Uses(host.Services.GetService(typeof(IConfiguration)) as IConfiguration))
                    _found(host);
            });
        }
    }

    public void OnCompleted()
    {
    }

    public void OnError(Exception error)
    {
    }

    public void Dispose()
    {
        IDisposable[] subscriptions;
        lock (_gate)
        {
            _isDisposed = true;
            subscriptions = [.. _subscriptions];
            _subscriptions.Clear();
        }
        // Unsubscribe outside the lock to avoid a deadlock. Unsubscribing takes the process-wide lock that
        // DiagnosticListener holds while it calls OnNext.
        foreach (IDisposable subscription in subscriptions)
            subscription.Dispose();
    }

    private void Guard(Action look)
    {
        try
        {
            look();
        }
        // Catch every exception, because it would otherwise fail the application's Build().
        catch (Exception e)
        {
            _failed(e);
        }
    }

    private void Keep(IDisposable subscription)
    {
        lock (_gate)
        {
            if (!_isDisposed)
            {
                _subscriptions.Add(subscription);
                return;
            }
        }
        subscription.Dispose();
    }

    // Also search chained configurations, because the host's configuration may wrap the one that has this provider.
    private bool Uses(IConfiguration? configuration) => configuration is IConfigurationRoot root && root.Providers.Any(provider =>
        provider == _provider || (provider is ChainedConfigurationProvider chained && Uses(chained.Configuration)));
}
