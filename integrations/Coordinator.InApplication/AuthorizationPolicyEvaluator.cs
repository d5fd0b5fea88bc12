using System.Security.Claims;
using Microsoft.AspNetCore.Authentication;
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;

namespace Coordinator.InApplication;

/// <summary>Evaluates an authorization policy of the application without changing the request's user.</summary>
internal static class AuthorizationPolicyEvaluator
{
    /// <summary>Returns whether the request satisfies the policy.</summary>
    /// <remarks>
    /// If the policy names authentication schemes, only their identities count, as in the authorization middleware.
    /// <see cref="IAuthorizationService"/> alone ignores the schemes, and would accept a customer's cookie for a policy
    /// that requires an employee's.
    /// </remarks>
    /// <exception cref="InvalidOperationException">The application has no such policy.</exception>
    public static async Task<bool> SatisfiesAsync(this HttpContext request, string name)
    {
        AuthorizationPolicy policy = await request.RequestServices.GetRequiredService<IAuthorizationPolicyProvider>().GetPolicyAsync(name)
            ?? throw new InvalidOperationException($"The authorization policy \"{name}\" that was passed to MapCoordinator does not exist.");
        ClaimsPrincipal user = policy.AuthenticationSchemes.Count == 0 ? request.User : new();
        foreach (string scheme in policy.AuthenticationSchemes)
            user.AddIdentities((await request.AuthenticateAsync(scheme)).Principal?.Identities ?? []);
        return (await request.RequestServices.GetRequiredService<IAuthorizationService>().AuthorizeAsync(user, request, policy)).Succeeded;
    }
}
