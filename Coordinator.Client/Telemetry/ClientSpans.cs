using System.Diagnostics;
using Coordinator.Client.Machine;
using Coordinator.Contracts;

namespace Coordinator.Client.Telemetry;

/// <summary>
/// A span for each request of a client, within its caller's. The silo's own span is a part of it, or, if nobody listens to
/// these, of the caller's.
/// </summary>
internal static class ClientSpans
{
    private static readonly ActivitySource Source = new(ClientMetrics.Name);

    /// <summary>To be called before the operation is submitted: it takes the span along.</summary>
    /// <returns>Null: nobody listens, or this one is not sampled.</returns>
    public static Activity? Begin(Operation operation)
    {
        Activity? span = Source.HasListeners() && !IsOwn(operation) ? Start(NameOf(operation)) : null;
        if (operation is AcquireOperation acquire)
            span?.SetTag("coordinator.names", string.Join(' ', acquire.Request.Names));
        operation.TraceParent = (span ?? Activity.Current) is { IdFormat: ActivityIdFormat.W3C } current ? current.Id : null;
        return span;
    }

    /// <param name="completion">Null: the client has failed.</param>
    public static void End(Activity? span, Completion? completion)
    {
        if (span is null)
            return;
        // What the cluster says of the request itself is an answer; only what it could not do is a failure.
        (string? error, string? failure) = completion switch
        {
            Completion.Answered { Answer.Result: { Error: not ErrorCode.Ok } result } => (Enum.GetName(result.Error), null),
            Completion.Read { Answer.Error: not ErrorCode.Ok } read => (Enum.GetName(read.Answer.Error), null),
            Completion.Refused refused => (Enum.GetName(refused.Code), null),
            Completion.TimedOut timedOut => ("Timeout", timedOut.Message),
            Completion.OutcomeUnknown unknown => (nameof(ErrorCode.OutcomeUnknown), unknown.Message),
            null => (nameof(ErrorCode.Internal), "The client has stopped."),
            _ => ((string?)null, (string?)null),
        };
        if (error is not null)
            span.SetTag("error.type", error);
        if (failure is not null)
            span.SetStatus(ActivityStatusCode.Error, failure);
        span.SetEndTime(DateTime.UtcNow);
        // Whoever listens may send it at once, and wait for that: never on the client's own threads, where this goes on.
        ThreadPool.UnsafeQueueUserWorkItem(Stop, span, preferLocal: false);
    }

    /// <summary>What nobody has asked for, and comes every few seconds.</summary>
    private static bool IsOwn(Operation operation) =>
        operation is ClusterOperation { Request.RequestCase: ClusterRequest.RequestOneofCase.ReportInstance };

    private static Activity? Start(string name)
    {
        Activity? caller = Activity.Current;
        try
        {
            return Source.StartActivity(name, ActivityKind.Client);
        }
        // Whoever listens and fails is no reason to refuse the request.
        catch (Exception)
        {
            Activity.Current = caller;
            return null;
        }
    }

    private static void Stop(Activity span)
    {
        try
        {
            span.Dispose();
        }
        // Nor to end the process.
        catch (Exception)
        {
            return;
        }
    }

    /// <summary>As the silo's metrics and spans call it.</summary>
    private static string NameOf(Operation operation) => operation switch
    {
        AcquireOperation => nameof(Command.AcquireLock),
        AcquireLeaseOperation => nameof(Command.AcquireLease),
        RenewLeaseOperation => nameof(Command.RenewLease),
        ReleaseLeaseOperation => nameof(Command.ReleaseLease),
        WriteOperation write => Enum.GetName(write.Kind)!,
        HoldingOperation holding => Enum.GetName(holding.Kind)!,
        QueryOperation query => Enum.GetName(query.Query.QueryCase)!,
        ClusterOperation cluster => Enum.GetName(cluster.Request.RequestCase)!,
        _ => operation.GetType().Name.Replace("Operation", "", StringComparison.Ordinal),
    };
}
