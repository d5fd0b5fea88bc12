using System.Diagnostics.CodeAnalysis;
using Coordinator.InApplication;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;

namespace Microsoft.AspNetCore.Builder;

/// <summary>
/// Provides extension methods that add the Coordinator console and client interfaces to an application's endpoints.
/// </summary>
public static class CoordinatorEndpointRouteBuilderExtensions
{
    /// <summary>
    /// Maps the Coordinator console, the HTTP interface and the interface for external clients under a path of the
    /// application.
    /// </summary>
    /// <remarks>
    /// All requests are rejected until you configure authorization. Call <c>RequireAuthorization</c> or
    /// <c>AllowAnonymous</c> on the result, or set a fallback authorization policy.
    /// </remarks>
    /// <param name="endpoints">The endpoint route builder.</param>
    /// <param name="pattern">The route prefix. The default is <c>/coordinator</c>.</param>
    /// <returns>A builder for configuring the endpoint.</returns>
    /// <exception cref="ArgumentNullException">
    /// <paramref name="endpoints"/> or <paramref name="pattern"/> is <see langword="null"/>.
    /// </exception>
    /// <exception cref="InvalidOperationException"><c>AddCoordinator</c> was not called.</exception>
    public static IEndpointConventionBuilder MapCoordinator(
        this IEndpointRouteBuilder endpoints, [StringSyntax("Route")] string pattern = "/coordinator")
    {
        ArgumentNullException.ThrowIfNull(endpoints);
        ArgumentNullException.ThrowIfNull(pattern);
        InstanceSilo silo = endpoints.ServiceProvider.GetService<InstanceSilo>()
            ?? throw new InvalidOperationException(
                "MapCoordinator requires Coordinator's services. Call builder.AddCoordinator before you build the application.");
        InstancePages pages = new(silo, endpoints);
        return endpoints.Map($"{pattern.TrimEnd('/')}/{{**path}}", pages.ServeAsync).WithDisplayName("Coordinator").ExcludeFromDescription();
    }
}
