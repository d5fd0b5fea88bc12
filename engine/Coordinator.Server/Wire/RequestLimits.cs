using Coordinator.Contracts;
using Coordinator.Silo.Access;
using Coordinator.Silo.Http;

namespace Coordinator.Silo.Wire;

/// <summary>
/// Answers requests that are not served: those over a limit, and those that come while the silo stops. Invariant: nothing that
/// may take long counts towards the limit of what could end it.
/// </summary>
internal sealed class RequestLimits(HttpInterfaceOptions options)
{
    public const string Stopping = "This silo is stopping.";

    public static OpenRequestKind KindOf(ClientFrame frame) => frame.BodyCase switch
    {
        ClientFrame.BodyOneofCase.KeepAlive => OpenRequestKind.KeepAlive,
        ClientFrame.BodyOneofCase.Watch => OpenRequestKind.Watch,
        ClientFrame.BodyOneofCase.Command when frame.Command.AcquireLock is { WaitUs: not 0 } => OpenRequestKind.Wait,
        ClientFrame.BodyOneofCase.Command when RequestQuota.IsReturn(frame.Command.OperationCase) => OpenRequestKind.Return,
        _ => OpenRequestKind.Request,
    };

    /// <param name="open">How many of the kind are open already.</param>
    public ErrorCode? CheckLimit(OpenRequestKind kind, int open)
    {
        if (open < MaxOf(kind))
            return null;
        return kind == OpenRequestKind.Watch ? ErrorCode.TooManyWatches : ErrorCode.Overloaded;
    }

    public ServerFrame Answer(ClientFrame frame, ErrorCode code)
    {
        string message = code switch
        {
            ErrorCode.Stopping => Stopping,
            ErrorCode.TooManyWatches => $"The connection has {options.WatchesPerConnectionMax} open watches.",
            _ => $"The connection has {options.OpenRequestsPerConnectionMax} open requests of this kind.",
        };
        ServerFrame answer = new() { CorrelationId = frame.CorrelationId };
        if (frame.BodyCase == ClientFrame.BodyOneofCase.Command)
            answer.Command = new CommandAnswer { Result = new CommandResult { Error = code }, Message = message };
        else if (frame.BodyCase == ClientFrame.BodyOneofCase.Query)
            answer.Query = new QueryAnswer { Error = code, Message = message };
        else if (frame.BodyCase == ClientFrame.BodyOneofCase.Watch)
            answer.WatchPage = new WatchPage { Error = code, Message = message };
        else if (frame.BodyCase == ClientFrame.BodyOneofCase.Cluster)
            answer.Cluster = new ClusterAnswer { Error = code, Message = message };
        else
            answer.KeepAlive = new KeepAliveAnswer { SessionId = frame.KeepAlive.SessionId, Error = code };
        return answer;
    }

    /// <summary>
    /// For an answer to a read that no client takes, which a replica of an earlier program may give: sent, it would end the connection.
    /// </summary>
    /// <returns>The bytes of the refusal.</returns>
    public static int RefuseTooLarge(ServerFrame answer, int bytes)
    {
        answer.Query = new QueryAnswer
        {
            Position = answer.Query.Position,
            Error = ErrorCode.AnswerTooLarge,
            Message = $"The answer has {bytes} bytes, more than a client takes.",
        };
        return answer.CalculateSize();
    }

    private int MaxOf(OpenRequestKind kind) =>
        kind == OpenRequestKind.Watch ? options.WatchesPerConnectionMax : options.OpenRequestsPerConnectionMax;
}
