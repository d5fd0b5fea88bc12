using Coordinator.Contracts;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Runtime;

namespace Coordinator.Providers.Orleans.Settings;

/// <summary>
/// Fails the startup of a silo or Orleans client whose provider configuration cannot work, and explains why.
/// </summary>
/// <param name="registered">All service registrations of the host.</param>
internal sealed class ProviderConfigurationValidator(IServiceCollection registered, IServiceProvider services, string provider)
    : IConfigurationValidator
{
    private const int MaxPrefixBytes = 128;

    // The assembly that hosts Coordinator's Raft peers in a silo. It is identified by name because this package does
    // not reference it.
    private const string PeersAssembly = "Coordinator.Grains";

    public void ValidateConfiguration()
    {
        if (registered.Any(service => service.ServiceType.Assembly.GetName().Name == PeersAssembly))
        {
            throw new OrleansConfigurationException(
                $"{provider} requires a running Coordinator cluster, but UseCoordinator hosts that cluster's peers in this silo, so neither "
                    + "can start first. Remove one of them. Silos that host Coordinator peers need another clustering provider, "
                    + "such as AdoNet, and silos with this provider need a separate Coordinator cluster.");
        }
        CoordinatorProviderOptions options = services.GetRequiredService<IOptionsMonitor<CoordinatorProviderOptions>>().Get(provider);
        string prefix = options.KeyPrefix;
        string? problem = ResourceName.Problem(prefix)
            ?? (System.Text.Encoding.UTF8.GetByteCount(prefix) > MaxPrefixBytes ? $"The prefix must not exceed {MaxPrefixBytes} bytes of UTF-8." : null);
        if (problem is not null)
            throw new OrleansConfigurationException($"{provider}: {nameof(options.KeyPrefix)} \"{prefix}\" is invalid. {problem}");
        if (options.ServiceKey is { } key && SharedClientRegistration.HasOptions(options.Client))
        {
            throw new OrleansConfigurationException(
                $"{provider}: {nameof(options.ServiceKey)} \"{key}\" refers to a client that has its own options. "
                + $"Remove the client options from the provider.");
        }
        try
        {
            services.GetCoordinatorClient(options);
        }
        catch (ArgumentException e)
        {
            throw new OrleansConfigurationException($"{provider}: {e.Message}", e);
        }
    }
}
