using Microsoft.Extensions.DependencyInjection;

namespace Coordinator.Configuration.Provider;

/// <summary>
/// Finds the aliases of the feature filters that an application has registered, without creating them.
/// </summary>
internal static class CustomFilterFinder
{
    public static IReadOnlyCollection<string> AliasesIn(IEnumerable<ServiceDescriptor> services) =>
    [
        .. services.Where(service => service is { IsKeyedService: false, ServiceType.Name: "IFeatureFilterMetadata" })
            .SelectMany(service => (service.ImplementationType ?? service.ImplementationInstance?.GetType())?.CustomAttributes ?? [])
            .Where(attribute => attribute.AttributeType.Name == "FilterAliasAttribute")
            .SelectMany(attribute => attribute.ConstructorArguments).Select(argument => argument.Value).OfType<string>(),
    ];
}
