using System.Diagnostics;
using Coordinator.Contracts;
using Coordinator.Grains;
using Coordinator.Silo.Http;

namespace Coordinator.Silo.Telemetry;

/// <summary>
/// A span for each request of a native client, within the client's own. Requests over HTTP have ASP.NET Core's; see
/// <see cref="HttpSpans"/>.
/// </summary>
internal static class RequestSpans
{
    public const string SourceName = PeerMetrics.MeterName;

    private static readonly ActivitySource Source = new(SourceName);

    /// <returns>Null: nobody listens, or this one is not sampled.</returns>
    public static Activity? Begin(ClientFrame frame)
    {
        if (!Source.HasListeners() || NameOf(frame) is not { } name)
            return null;
        // What can't be read is passed over: a request without a parent is the first of its trace.
        _ = ActivityContext.TryParse(frame.TraceParent, null, isRemote: true, out ActivityContext parent);
        return Source.StartActivity(name, ActivityKind.Server, parent);
    }

    public static void End(Activity? span, ServerFrame answer)
    {
        if (span is null)
            return;
        ErrorCode error = answer.BodyCase switch
        {
            ServerFrame.BodyOneofCase.Command => answer.Command.Result?.Error ?? ErrorCode.Ok,
            ServerFrame.BodyOneofCase.Query => answer.Query.Error,
            ServerFrame.BodyOneofCase.Cluster => answer.Cluster.Error,
            _ => ErrorCode.Ok,
        };
        if (error == ErrorCode.Ok)
            return;
        span.SetTag("error.type", Enum.GetName(error));
        // Whatever the state refuses is an answer.
        if (Problems.StatusOf(error) >= StatusCodes.Status500InternalServerError)
            span.SetStatus(ActivityStatusCode.Error);
    }

    /// <returns>As the metrics call it; null: it gets no span.</returns>
    private static string? NameOf(ClientFrame frame) => frame.BodyCase switch
    {
        ClientFrame.BodyOneofCase.Command => Enum.GetName(frame.Command.OperationCase),
        ClientFrame.BodyOneofCase.Query => Enum.GetName(frame.Query.QueryCase),
        // They come from every instance every few seconds.
        ClientFrame.BodyOneofCase.Cluster when frame.Cluster.RequestCase == ClusterRequest.RequestOneofCase.ReportInstance => null,
        ClientFrame.BodyOneofCase.Cluster => Enum.GetName(frame.Cluster.RequestCase),
        _ => null,
    };
}
