using Microsoft.Net.Http.Headers;

namespace Coordinator.Silo.Access;

/// <summary>
/// CORS: lets pages of the allowed origins call the silo from a browser and read its answers, refusals included. Pages
/// of other origins get none of these headers.
/// </summary>
internal sealed class CrossOrigin(AllowedOrigins origins)
{
    private const string Methods = "GET, HEAD, POST, PUT, DELETE";

    /// <summary>The headers that the interface reads, and a wildcard for those that a proxy or tracing adds.</summary>
    private const string RequestHeaders =
        "Content-Type, If-Match, If-None-Match, Last-Event-ID, X-Raft-Index, traceparent, Authorization, *";

    /// <summary>
    /// To be called before anything can refuse the request: without these headers a page could not read why.
    /// </summary>
    public void AddHeaders(HttpContext context)
    {
        if (AllowedOriginOf(context.Request) is not { } origin)
            return;
        // As the last thing before the answer goes out: a fault clears the headers that were set before it.
        context.Response.OnStarting(() =>
        {
            IHeaderDictionary headers = context.Response.Headers;
            headers.AccessControlExposeHeaders = string.Join(", ", headers.Keys);
            headers.AccessControlAllowOrigin = origin;
            headers.Append(HeaderNames.Vary, HeaderNames.Origin);
            return Task.CompletedTask;
        });
    }

    /// <summary>Whether this is a preflight: the browser asks whether the page's own request may be sent.</summary>
    public bool IsPreflight(HttpContext context) =>
        HttpMethods.IsOptions(context.Request.Method)
        && context.Request.Headers.AccessControlRequestMethod.Count > 0
        && AllowedOriginOf(context.Request) is not null;

    public static Task AnswerPreflightAsync(HttpContext context)
    {
        IHeaderDictionary headers = context.Response.Headers;
        headers.AccessControlAllowMethods = Methods;
        headers.AccessControlAllowHeaders = RequestHeaders;
        headers.AccessControlMaxAge = "600";
        // Asked for where a page from the internet calls a silo on the user's own machine or network.
        if (context.Request.Headers.ContainsKey("Access-Control-Request-Private-Network"))
            headers["Access-Control-Allow-Private-Network"] = "true";
        context.Response.StatusCode = StatusCodes.Status204NoContent;
        return Task.CompletedTask;
    }

    private string? AllowedOriginOf(HttpRequest request) =>
        request.Headers.Origin is [{ } origin] && origins.Contains(origin) ? origin : null;
}
