using System.Diagnostics;
using Coordinator.Silo.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Coordinator.Silo.Telemetry;

/// <summary>
/// ASP.NET Core's span and metric of a request, named by the route: that has no names of locks and keys in it. Whoever only looks
/// after the silo is not traced.
/// </summary>
internal static class HttpSpans
{
    public const string SourceName = "Microsoft.AspNetCore";
    private const string SpanName = "Microsoft.AspNetCore.Hosting.HttpRequestIn";
    private const string RouteTag = "http.route";

    // Without this .NET 10 leaves the standard's tags to a package.
    private const string TagsLeftOut = "Microsoft.AspNetCore.Hosting.SuppressActivityOpenTelemetryData";

    /// <summary>To be called before the web server is made.</summary>
    public static void AskForTags() => AppContext.SetSwitch(TagsLeftOut, false);

    public static void Name(HttpContext context, HttpRoute route)
    {
        context.Features.Get<IHttpMetricsTagsFeature>()?.Tags.Add(new KeyValuePair<string, object?>(RouteTag, route.Template));
        if (route.Template.StartsWith("/health/", StringComparison.Ordinal) || route.Template == "/metrics")
        {
            LeaveOut();
        }
        else if (Current is { IsAllDataRequested: true } span)
        {
            span.DisplayName = $"{route.Method} {route.Template}";
            span.SetTag(RouteTag, route.Template);
        }
    }

    /// <summary>
    /// The connection of a native client lasts for days, and its requests have spans of their own: they are no part of it.
    /// </summary>
    public static void Leave()
    {
        LeaveOut();
        Activity.Current = null;
    }

    /// <summary>The request is not traced.</summary>
    public static void LeaveOut()
    {
        if (Current is not { } span)
            return;
        span.IsAllDataRequested = false;
        span.ActivityTraceFlags &= ~ActivityTraceFlags.Recorded;
    }

    private static Activity? Current => Activity.Current is { OperationName: SpanName } span ? span : null;
}
