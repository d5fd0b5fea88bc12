namespace Coordinator.Simulation.Linearizability;

/// <summary>
/// The invocation and return events of the operations that have a known outcome and are not yet placed in the linear
/// order. The events are kept in time order in a doubly linked list that is stored in arrays.
/// </summary>
/// <remarks>
/// Operation i's invocation is entry 2i, and its return is entry 2i + 1. Calls to <see cref="Lift"/> must be undone in
/// reverse order, so that a removed entry's stored neighbors are valid again.
/// </remarks>
internal sealed class OperationTimeline
{
    private readonly int[] next;
    private readonly int[] previous;
    private readonly int head;

    /// <summary>
    /// Creates the timeline. <paramref name="spans"/> contains each operation's positions, ordered by invocation.
    /// </summary>
    public OperationTimeline(IReadOnlyList<(int Invocation, int Return)> spans)
    {
        head = 2 * spans.Count;
        next = new int[head + 1];
        previous = new int[head + 1];
        int[] order = Enumerable.Range(0, head).ToArray();
        int[] positions = order.Select(e => IsReturn(e) ? spans[e / 2].Return : spans[e / 2].Invocation).ToArray();
        Array.Sort(positions, order);
        int last = head;
        foreach (int entry in order)
        {
            next[last] = entry;
            previous[entry] = last;
            last = entry;
        }
        next[last] = head;
        previous[head] = last;
    }

    public bool IsEmpty => next[head] == head;

    /// <summary>The first operation to return, which must be placed before time can advance.</summary>
    public int FirstToReturn
    {
        get
        {
            int entry = next[head];
            while (!IsReturn(entry))
                entry = next[entry];
            return entry / 2;
        }
    }

    /// <summary>
    /// Returns the next operation after <paramref name="operation"/> that was invoked before the earliest remaining
    /// return event, or -1 if there is none. Pass -1 to start at the beginning.
    /// </summary>
    public int NextOpen(int operation)
    {
        int entry = next[operation < 0 ? head : 2 * operation];
        return entry == head || IsReturn(entry) ? -1 : entry / 2;
    }

    public void Lift(int operation)
    {
        Unlink(2 * operation);
        Unlink(2 * operation + 1);
    }

    public void Unlift(int operation)
    {
        Relink(2 * operation + 1);
        Relink(2 * operation);
    }

    private static bool IsReturn(int entry) => entry % 2 == 1;

    private void Unlink(int entry)
    {
        next[previous[entry]] = next[entry];
        previous[next[entry]] = previous[entry];
    }

    private void Relink(int entry)
    {
        next[previous[entry]] = entry;
        previous[next[entry]] = entry;
    }
}
