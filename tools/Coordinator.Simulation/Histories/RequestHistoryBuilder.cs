using Coordinator.Simulation.Engine;
using Coordinator.Simulation.Linearizability;

namespace Coordinator.Simulation.Histories;

/// <summary>Builds an operation history for the linearizability check from client requests.</summary>
/// <remarks>
/// A request is one operation no matter how often it is sent. The first attempt starts the operation, the first final
/// response completes it, and everything else is ignored (safety rule 14). A request without a response stays pending
/// forever.
/// </remarks>
internal sealed class RequestHistoryBuilder<TInput, TOutput>(EventQueue events)
    where TInput : class
    where TOutput : class
{
    private const int Ended = -1;

    private readonly OperationRecorder<TInput, TOutput> _recorder = new(new VirtualTimeProvider(events));
    private readonly Dictionary<object, int> _operations = new(ReferenceEqualityComparer.Instance);

    public IReadOnlyList<HistoryEvent<TInput, TOutput>> History => _recorder.History();

    /// <summary>
    /// Records that a client has sent a request. Only the first attempt starts an operation in the history.
    /// </summary>
    /// <param name="request">An object that identifies the request by reference.</param>
    public void Sent(int client, object request, TInput input)
    {
        if (!_operations.ContainsKey(request))
            _operations.Add(request, _recorder.Invoke(client, input));
    }

    public void Responded(object request, TOutput output)
    {
        if (TryEnd(request, out int operation))
            _recorder.Return(operation, output);
    }

    public void HadNoEffect(object request)
    {
        if (TryEnd(request, out int operation))
            _recorder.HadNoEffect(operation);
    }

    private bool TryEnd(object request, out int operation)
    {
        bool isRunning = _operations.TryGetValue(request, out operation) && operation != Ended;
        if (isRunning)
            _operations[request] = Ended;
        return isRunning;
    }
}
