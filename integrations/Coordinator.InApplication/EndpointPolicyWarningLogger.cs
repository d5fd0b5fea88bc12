using Coordinator.Server.Instances;
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Authorization.Infrastructure;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Coordinator.InApplication;

/// <summary>
/// Warns about a Coordinator endpoint whose authorization policy was not chosen for it. Such a policy usually admits
/// every signed-in customer.
/// </summary>
internal static class EndpointPolicyWarningLogger
{
    /// <summary>Checks the endpoint that has <paramref name="marker"/> in its metadata.</summary>
    public static async Task LogAsync(IServiceProvider services, object marker, ILogger log)
    {
        if (services.GetService<IAuthorizationPolicyProvider>() is not { } policies)
            return;
        foreach (RouteEndpoint endpoint in services.GetRequiredService<EndpointDataSource>().Endpoints.OfType<RouteEndpoint>())
        {
            if (endpoint.Metadata.Contains(marker) && await FindGeneralPolicyAsync(endpoint.Metadata, policies) is { } policy)
                InstanceLogMessages.EveryUserAdministers(log, endpoint.RoutePattern.RawText, policy);
        }
    }

    private static async Task<string?> FindGeneralPolicyAsync(EndpointMetadataCollection metadata, IAuthorizationPolicyProvider policies)
    {
        IReadOnlyList<IAuthorizeData> required = metadata.GetOrderedMetadata<IAuthorizeData>();
        if (metadata.GetMetadata<IAllowAnonymous>() is not null || metadata.GetMetadata<AuthorizationPolicy>() is not null
            || required.Any(one => one.Policy is not null || one.Roles is not null))
        {
            return null;
        }
        if (required.Count == 0)
            return await policies.GetFallbackPolicyAsync() is null ? null : "fallback";
        return (await policies.GetDefaultPolicyAsync()).Requirements.All(one => one is DenyAnonymousAuthorizationRequirement) ? "default" : null;
    }
}
