namespace Coordinator.Silo.Http;

/// <summary>What a silo answers before it has its peers: that it is alive, and that it is not ready.</summary>
internal static class StartingAnswer
{
    public static Task WriteAsync(HttpContext context) => context.Request.Path == "/health/live"
        ? StatusResource.LiveAsync(context)
        : Problems.WriteAsync(context, "Starting", "The silo is starting: ask again.", StatusCodes.Status503ServiceUnavailable);
}
