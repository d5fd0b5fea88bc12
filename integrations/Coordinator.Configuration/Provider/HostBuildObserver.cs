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

    private readonly IDisposable _subscription;

    // Every host that is built meanwhile keeps this observer, so Dispose drops the references to the provider.
    private volatile Target? _target;

    /// <summary>Subscribes to the hosting events.</summary>
    /// <param name="building">
    /// Called before the host is built, and can still add services. <c>HostBuilder</c> raises that event before it
    /// creates its own configuration providers, so they miss the event.
    /// </param>
    /// <param name="found">Called with the built host.</param>
    /// <param name="failed">Called if one of the other callbacks throws.</param>
    public HostBuildObserver(IConfigurationProvider provider, Action<IServiceCollection> building, Action<IHost> found, Action<Exception> failed)
    {
        _target = new Target(provider, building, found, failed);
        _subscription = DiagnosticListener.AllListeners.Subscribe(this);
    }

    public void OnNext(DiagnosticListener value)
    {
        // The builder disposes of its listener after the build, which ends this subscription.
        if (value.Name == ListenerName)
            _ = value.Subscribe(this, name => name is HostBuilt or HostBuilding);
    }

    public void OnNext(KeyValuePair<string, object?> value)
    {
        if (value is (HostBuilding, IHostBuilder builder))
            builder.ConfigureServices((context, services) => IfUsedBy(() => context.Configuration, target => target.Building(services)));
        else if (value is (HostBuilt, IHost host))
            IfUsedBy(() => host.Services.GetService<IConfiguration>(), target => target.Found(host));
    }

    public void OnCompleted()
    {
    }

    public void OnError(Exception error)
    {
    }

    public void Dispose()
    {
        _target = null;
        _subscription.Dispose();
    }

    // Also search chained configurations, because the host's configuration may wrap the one that has this provider.
    private static bool Uses(IConfiguration? configuration, IConfigurationProvider wanted) => configuration is IConfigurationRoot root
        && root.Providers.Any(provider => provider == wanted || (provider is ChainedConfigurationProvider chained && Uses(chained.Configuration, wanted)));

    private void IfUsedBy(Func<IConfiguration?> configuration, Action<Target> notify)
    {
        if (_target is not { } target)
            return;

        try
        {
            if (Uses(configuration(), target.Provider))
                notify(target);
        }
        // Catch every exception, because it would otherwise fail the application's Build().
        catch (Exception e)
        {
            target.Failed(e);
        }
    }

    private sealed record Target(IConfigurationProvider Provider, Action<IServiceCollection> Building, Action<IHost> Found, Action<Exception> Failed);
}
