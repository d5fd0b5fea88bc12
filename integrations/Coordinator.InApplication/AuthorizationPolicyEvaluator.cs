using System.Security.Claims;
using Microsoft.AspNetCore.Authentication;
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;

namespace Coordinator.InApplication;

/// <summary>Evaluates an authorization policy of the application without changing the request's user.</summary>
internal static class AuthorizationPolicyEvaluator
{
    /// <exception cref="InvalidOperationException">The application has no such policy.</exception>
    public static async Task<AuthorizationPolicy> GetPolicyAsync(this HttpContext request, string name) =>
        await request.RequestServices.GetRequiredService<IAuthorizationPolicyProvider>().GetPolicyAsync(name)
            ?? throw new InvalidOperationException($"The authorization policy \"{name}\" that was passed to MapCoordinator does not exist.");

    /// <summary>Returns the policy that the authorization middleware enforces for the request's endpoint.</summary>
    public static async Task<AuthorizationPolicy?> GetEndpointPolicyAsync(this HttpContext request)
    {
        EndpointMetadataCollection metadata = request.GetEndpoint()!.Metadata;
        AuthorizationPolicy? policy = await AuthorizationPolicy.CombineAsync(
            request.RequestServices.GetRequiredService<IAuthorizationPolicyProvider>(), metadata.GetOrderedMetadata<IAuthorizeData>(),
            metadata.GetOrderedMetadata<AuthorizationPolicy>());
        IAuthorizationRequirement[] more = [.. metadata.GetOrderedMetadata<IAuthorizationRequirementData>().SelectMany(data => data.GetRequirements())];
        return more.Length == 0 ? policy : new AuthorizationPolicy([.. policy?.Requirements ?? [], .. more], policy?.AuthenticationSchemes ?? []);
    }

    /// <summary>Returns whether the request satisfies the policy.</summary>
    /// <remarks>
    /// If the policy names authentication schemes, only their identities count, as in the authorization middleware.
    /// <see cref="IAuthorizationService"/> alone ignores the schemes, and would accept a customer's cookie for a policy
    /// that requires an employee's.
    /// </remarks>
    public static async Task<bool> SatisfiesAsync(this HttpContext request, AuthorizationPolicy policy)
    {
        ClaimsPrincipal user = policy.AuthenticationSchemes.Count == 0 ? request.User : new();
        foreach (string scheme in policy.AuthenticationSchemes)
            user.AddIdentities((await request.AuthenticateAsync(scheme)).Principal?.Identities ?? []);
        return (await request.RequestServices.GetRequiredService<IAuthorizationService>().AuthorizeAsync(user, request, policy)).Succeeded;
    }
}
