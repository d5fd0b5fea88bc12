using System.Diagnostics;
using Coordinator.Server.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Coordinator.Server.Telemetry;

/// <summary>
/// Names ASP.NET Core's request span and metric after the route template, which contains no lock names or keys. Health
/// checks and metric scrapes are not traced.
/// </summary>
internal static class HttpSpans
{
    public const string SourceName = "Microsoft.AspNetCore";
    private const string SpanName = "Microsoft.AspNetCore.Hosting.HttpRequestIn";
    private const string RouteTag = "http.route";

    // Unless this switch is off, .NET 10 leaves the standard OpenTelemetry tags to an instrumentation package.
    private const string TagsLeftOut = "Microsoft.AspNetCore.Hosting.SuppressActivityOpenTelemetryData";

    /// <summary>Enables the standard tags. Call this before the web server is created.</summary>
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
    /// Detaches from the request's span. A native client's connection lasts for days, and its requests have their own
    /// spans.
    /// </summary>
    public static void Leave()
    {
        LeaveOut();
        Activity.Current = null;
    }

    /// <summary>Excludes the current request from tracing.</summary>
    public static void LeaveOut()
    {
        if (Current is not { } span)
            return;
        span.IsAllDataRequested = false;
        span.ActivityTraceFlags &= ~ActivityTraceFlags.Recorded;
    }

    private static Activity? Current => Activity.Current is { OperationName: SpanName } span ? span : null;
}
