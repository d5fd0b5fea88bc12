using Coordinator.Contracts;
using Coordinator.Peers;
using Coordinator.Server.Access;
using Coordinator.Silo.Http;

namespace Coordinator.Server.Wire;

/// <summary>
/// Enforces the per-connection limits on pending requests. This class also creates the error responses for requests
/// that exceed a limit or arrive while the silo is stopping. Long-running requests have separate limits. For example,
/// requests that wait for a lock cannot block the request that releases the lock.
/// </summary>
[RunsOnDedicatedThreads]
internal sealed class PendingRequestLimiter(HttpInterfaceOptions options)
{
    public const string Stopping = "This server is stopping.";

    public static PendingRequestKind KindOf(ClientFrame frame) => frame.BodyCase switch
    {
        ClientFrame.BodyOneofCase.KeepAlive => PendingRequestKind.KeepAlive,
        ClientFrame.BodyOneofCase.Watch => PendingRequestKind.Watch,
        ClientFrame.BodyOneofCase.Command when frame.Command.AcquireLock is { WaitUs: not 0 } => PendingRequestKind.Wait,
        ClientFrame.BodyOneofCase.Command when frame.Command.CancelWait is not null => PendingRequestKind.Cancel,
        ClientFrame.BodyOneofCase.Command when frame.Command.RenewLease is not null => PendingRequestKind.Renewal,
        ClientFrame.BodyOneofCase.Command when RequestRateLimiter.IsReturn(frame.Command.OperationCase) => PendingRequestKind.Return,
        _ => PendingRequestKind.Request,
    };

    /// <summary>
    /// Returns an error code if the connection has reached its limit for this kind of request, otherwise null.
    /// </summary>
    /// <param name="open">The number of pending requests of this kind.</param>
    public ErrorCode? CheckLimit(PendingRequestKind kind, int open)
    {
        if (open < MaxOf(kind))
            return null;
        return kind == PendingRequestKind.Watch ? ErrorCode.TooManyWatches : ErrorCode.Overloaded;
    }

    public ServerFrame Respond(ClientFrame frame, ErrorCode code)
    {
        string message = code switch
        {
            ErrorCode.Stopping => Stopping,
            ErrorCode.TooManyWatches => $"The connection has reached its limit of {options.WatchesPerConnectionMax} open watches.",
            _ => $"The connection has reached its limit of {options.OpenRequestsPerConnectionMax} pending requests of this kind.",
        };
        ServerFrame response = new() { CorrelationId = frame.CorrelationId };
        if (frame.BodyCase == ClientFrame.BodyOneofCase.Command)
            response.Command = new CommandAnswer { Result = new CommandResult { Error = code }, Message = message };
        else if (frame.BodyCase == ClientFrame.BodyOneofCase.Query)
            response.Query = new QueryAnswer { Error = code, Message = message };
        else if (frame.BodyCase == ClientFrame.BodyOneofCase.Watch)
            response.WatchPage = new WatchPage { Error = code, Message = message };
        else if (frame.BodyCase == ClientFrame.BodyOneofCase.Cluster)
            response.Cluster = new ClusterAnswer { Error = code, Message = message };
        else
            response.KeepAlive = new KeepAliveAnswer { SessionId = frame.KeepAlive.SessionId, Error = code };
        return response;
    }

    /// <summary>
    /// Replaces an oversized query response with an error. The client would close the connection if it received a
    /// response above its size limit.
    /// </summary>
    /// <returns>The size of the error response.</returns>
    public static int RejectTooLarge(ServerFrame response, int bytes)
    {
        response.Query = new QueryAnswer
        {
            Position = response.Query.Position,
            Error = ErrorCode.AnswerTooLarge,
            Message = $"The response has {bytes} bytes, which exceeds the client's limit.",
        };
        return response.CalculateSize();
    }

    private int MaxOf(PendingRequestKind kind) =>
        kind == PendingRequestKind.Watch ? options.WatchesPerConnectionMax : options.OpenRequestsPerConnectionMax;
}
