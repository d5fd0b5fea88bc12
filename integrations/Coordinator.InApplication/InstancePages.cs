using Coordinator.Contracts;
using Coordinator.Server.Hosts;
using Coordinator.Server.Http;
using Coordinator.Silo.Http;
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;

namespace Coordinator.InApplication;

/// <summary>
/// Serves the silo's interfaces as an endpoint of the application. All requests are rejected until the application has
/// configured authorization.
/// </summary>
internal sealed class InstancePages(InstanceSilo silo, IEndpointRouteBuilder endpoints)
{
    private const string Forgotten =
        "No authorization is configured for the Coordinator endpoint. Call app.MapCoordinator().RequireAuthorization(), with a policy if not every user should have access. To allow everyone who can reach it, call .AllowAnonymous() instead.";

    /// <summary>The item that ASP.NET Core sets when the authorization middleware has processed the endpoint.</summary>
    private const string AuthorizationRan = "__AuthorizationMiddlewareWithEndpointInvoked";

    private volatile Pipeline? _pipeline;

    public async Task ServeAsync(HttpContext context)
    {
        Endpoint endpoint = context.GetEndpoint()!;
        if (!await IsDecidedAsync(endpoint, context))
        {
            await Problems.WriteAsync(context, ErrorCode.PermissionDenied, Forgotten);
            return;
        }
        HttpRequest request = context.Request;
        (PathString pathBase, PathString path) = (request.PathBase, request.Path);
        // The last route segment is the catch-all path, which the interfaces parse themselves.
        int length = LengthOf(path.Value ?? "", ((RouteEndpoint)endpoint).RoutePattern.PathSegments.Count - 1);
        request.PathBase = pathBase.Add(path.Value![..length]);
        request.Path = path.Value[length..];
        try
        {
            await PipelineOf(silo.Running).Serve(context);
        }
        finally
        {
            (request.PathBase, request.Path) = (pathBase, path);
        }
    }

    /// <summary>
    /// Returns whether authorization is configured. ASP.NET Core enforces an endpoint's requirements before it calls
    /// the endpoint.
    /// </summary>
    private static async Task<bool> IsDecidedAsync(Endpoint endpoint, HttpContext context) =>
        endpoint.Metadata.GetMetadata<IAuthorizeData>() is not null || endpoint.Metadata.GetMetadata<IAllowAnonymous>() is not null
        || (context.Items.ContainsKey(AuthorizationRan)
            && await context.RequestServices.GetRequiredService<IAuthorizationPolicyProvider>().GetFallbackPolicyAsync() is not null);

    private static int LengthOf(string path, int segments)
    {
        int length = 0;
        for (; segments > 0; segments--)
            length = path.IndexOf('/', length + 1) is var next and > 0 ? next : path.Length;
        return length;
    }

    /// <summary>
    /// Returns the request pipeline, which is rebuilt when the silo is replaced or its cluster becomes known.
    /// </summary>
    private Pipeline PipelineOf(SiloHost? host)
    {
        bool isFounded = host?.IsFounded == true;
        if (_pipeline is { } known && known.Host == host && known.IsFounded == isFounded)
            return known;
        IApplicationBuilder made = endpoints.CreateApplicationBuilder();
        if (host is null)
            made.MapStarting();
        else
            host.ConfigureBehindApplication(made);
        return _pipeline = new Pipeline(host, isFounded, made.Build());
    }

    private sealed record Pipeline(SiloHost? Host, bool IsFounded, RequestDelegate Serve);
}
