namespace Coordinator.Client.Machine;

/// <summary>
/// An operation that completes when a server has reported the number of groups. It sends no request of its own and only
/// causes the client to connect.
/// </summary>
internal sealed class GreetOperation : Operation;

/// <summary>
/// Tracks the callers that are waiting for the number of groups, which the server reports in its first Welcome frame.
/// </summary>
internal sealed class Greetings(KnownCluster cluster, Callers callers, OpenOperations open)
{
    private readonly List<GreetOperation> _greets = [];

    public bool IsAny => _greets.Count > 0;

    public void Begin(GreetOperation greet)
    {
        if (cluster.Groups > 0)
        {
            callers.Complete(greet, new Completion.Greeted(cluster.Groups));
            return;
        }
        _greets.Add(greet);
        open.Arm(greet);
    }

    public void OnWelcome()
    {
        foreach (GreetOperation greet in _greets)
        {
            open.Disarm(greet);
            callers.Complete(greet, new Completion.Greeted(cluster.Groups));
        }
        _greets.Clear();
    }

    public void Withdraw(GreetOperation greet)
    {
        _greets.Remove(greet);
        open.Close(greet);
    }

    public void Stop()
    {
        foreach (GreetOperation greet in _greets)
            callers.Complete(greet, new Completion.Stopped());
        _greets.Clear();
    }
}
