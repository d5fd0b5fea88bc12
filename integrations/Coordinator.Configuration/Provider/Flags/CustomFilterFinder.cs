using Microsoft.Extensions.DependencyInjection;

namespace Coordinator.Configuration.Provider;

/// <summary>
/// Finds the aliases of the feature filters that an application has registered, without creating them.
/// </summary>
internal static class CustomFilterFinder
{
    /// <summary>Returns the aliases, or null if a factory hides the type of a filter.</summary>
    public static IReadOnlyCollection<string>? AliasesIn(IEnumerable<ServiceDescriptor> services)
    {
        Type?[] types =
        [
            .. services.Where(service => service is { IsKeyedService: false, ServiceType.Name: "IFeatureFilterMetadata" })
                .Where(service => !IsBuiltIn(service))
                .Select(service => service.ImplementationType ?? service.ImplementationInstance?.GetType()),
        ];
        if (types.Contains(null))
            return null;

        return
        [
            .. types.OfType<Type>().SelectMany(type => type.CustomAttributes)
                .Where(attribute => attribute.AttributeType.Name == "FilterAliasAttribute")
                .SelectMany(attribute => attribute.ConstructorArguments).Select(argument => argument.Value).OfType<string>(),
        ];
    }

    // Microsoft.FeatureManagement registers its time window filter through a factory.
    private static bool IsBuiltIn(ServiceDescriptor service) =>
        service.ImplementationFactory?.Target?.GetType().Assembly == service.ServiceType.Assembly;
}
