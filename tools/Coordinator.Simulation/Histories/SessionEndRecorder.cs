using Coordinator.Simulation.Linearizability;

namespace Coordinator.Simulation.Histories;

/// <summary>
/// Adds the end of a session to the lock history, as one operation for each lock that the session requested. Each
/// operation starts when the session could first have ended, and completes when the session is known to have ended.
/// </summary>
internal sealed class SessionEndRecorder(long id)
{
    private readonly List<LockEnd> _locks = [];
    private bool _mayEnd;
    private bool _hasEnded;

    public void Touch(int client, string name, RequestHistoryBuilder<LockOperationInput, LockOperationOutput> requests)
    {
        if (_locks.Exists(touched => touched.Name == name))
            return;
        _locks.Add(new LockEnd(name, client));
        if (_mayEnd)
            MayEnd(requests);
        if (_hasEnded)
            HasEnded(requests);
    }

    public void MayEnd(RequestHistoryBuilder<LockOperationInput, LockOperationOutput> requests)
    {
        _mayEnd = true;
        foreach (LockEnd end in _locks)
            requests.Sent(end.Client, end, new LockOperationInput.EndSession(id, end.Name));
    }

    public void HasEnded(RequestHistoryBuilder<LockOperationInput, LockOperationOutput> requests)
    {
        // Start the operation now if it has not started yet. If the session ended earlier than it was allowed to, this
        // late start makes the linearizability check fail.
        MayEnd(requests);
        _hasEnded = true;
        foreach (LockEnd end in _locks)
            requests.Responded(end, new LockOperationOutput.Ended());
    }

    private sealed record LockEnd(string Name, int Client);
}
