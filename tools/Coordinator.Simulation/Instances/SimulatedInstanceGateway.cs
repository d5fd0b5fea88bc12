using Coordinator.Contracts;
using Coordinator.Simulation.Clients;
using Coordinator.Simulation.Rollouts;

namespace Coordinator.Simulation.Instances;

/// <summary>
/// Serves the client in an instance's own process. Like the production gateway, it keeps the connection open when the
/// primary instance changes, and lets requests wait for a leader.
/// </summary>
/// <remarks>
/// Invariant: the gateway never repeats a command that might have been proposed (safety rule 15). It ignores the watch
/// on a session's grants, because the workload forces no release.
/// </remarks>
internal sealed class SimulatedInstanceGateway(VirtualTimeAsyncRunner process) : IClientTransport
{
    private const long LeaderTimeoutUs = 5_000_000;
    private const long RetryDelayUs = 50_000;

    private readonly SortedDictionary<long, OpenRequest> _open = [];
    private Action<ServerFrame>? _received;

    /// <summary>The link to the primary instance, or null while requests wait for one.</summary>
    public SimulatedInstanceLink? Link { get; private set; }

    public void Route(SimulatedInstanceLink? link)
    {
        Link = link;
        foreach (OpenRequest request in _open.Values.Where(request => request.SentOn is not null).ToArray())
            OnResponse(request, SimulatedInstanceLink.Reject(request.Frame, request.Frame.Command is null ? ErrorCode.NotLeader : ErrorCode.OutcomeUnknown));
    }

    public void Connect(string endpoint, Action connected, Action<ServerFrame> received, Action closed)
    {
        _received = received;
        process.Schedule(0, connected);
    }

    public void Send(ClientFrame frame)
    {
        if (frame.Hello is not null)
            Respond(frame, new ServerFrame { Welcome = new Welcome { ProtocolVersion = Limits.ProtocolVersion, Groups = 1 } });
        else if (frame.Abandon is not null)
            _open.Remove(frame.CorrelationId);
        else if (frame.Watch is null)
            Forward(_open[frame.CorrelationId] = new OpenRequest(frame, process.GetTimestamp() + LeaderTimeoutUs));
    }

    public void Disconnect() => _open.Clear();

    private void Forward(OpenRequest request)
    {
        if ((request.SentOn = Link) is not { } link)
        {
            OnResponse(request, SimulatedInstanceLink.Reject(request.Frame, ErrorCode.NotLeader));
            return;
        }
        link.Request(request.Frame, response =>
        {
            if (IsOpen(request) && request.SentOn == link)
                OnResponse(request, response);
        });
    }

    private void OnResponse(OpenRequest request, ServerFrame response)
    {
        request.SentOn = null;
        bool needsLeader = (response.Command?.Result.Error ?? response.Query?.Error ?? response.KeepAlive.Error) is ErrorCode.NotLeader or ErrorCode.Stopping;
        if (needsLeader && process.GetTimestamp() < request.DeadlineUs)
        {
            process.Schedule(RetryDelayUs, () =>
            {
                if (IsOpen(request))
                    Forward(request);
            });
            return;
        }
        _open.Remove(request.Frame.CorrelationId);
        Respond(request.Frame, needsLeader ? SimulatedInstanceLink.Reject(request.Frame, ErrorCode.NoQuorum) : response);
    }

    private bool IsOpen(OpenRequest request) => _open.GetValueOrDefault(request.Frame.CorrelationId) == request;

    private void Respond(ClientFrame request, ServerFrame response)
    {
        response.CorrelationId = request.CorrelationId;
        Action<ServerFrame> received = _received!;
        process.Schedule(0, () => received(response));
    }

    private sealed class OpenRequest(ClientFrame frame, long deadlineUs)
    {
        public ClientFrame Frame => frame;

        public long DeadlineUs => deadlineUs;

        public SimulatedInstanceLink? SentOn { get; set; }
    }
}
