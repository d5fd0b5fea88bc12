namespace Coordinator.Server.Http;

/// <summary>The response of a silo whose peers have not started yet: live, but not ready.</summary>
internal static class StartingAnswer
{
    public static Task WriteAsync(HttpContext context) => context.Request.Path == "/health/live"
        ? StatusResource.LiveAsync(context)
        : Problems.WriteAsync(context, "Starting", "The server is starting. Try again shortly.", StatusCodes.Status503ServiceUnavailable);
}
