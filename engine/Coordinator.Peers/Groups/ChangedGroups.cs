using System.Threading.Channels;

namespace Coordinator.Grains;

/// <summary>
/// A queue of groups that have changed: filled by many threads without waiting, read by one. A group is in it at most once.
/// Invariant: a change that happens after a group was taken puts it in again.
/// </summary>
internal sealed class ChangedGroups(int groups)
{
    private readonly int[] _waits = new int[groups];
    private readonly Channel<int> _order = Channel.CreateUnbounded<int>();

    public void Add(int group)
    {
        // Always exchanged, never only read: the full fence makes the change visible to whoever takes the group next.
        if (Interlocked.Exchange(ref _waits[group], 1) == 0)
            _order.Writer.TryWrite(group);
    }

    /// <summary>False: the queue is empty.</summary>
    public bool TryTake(out int group)
    {
        if (!_order.Reader.TryRead(out group))
            return false;
        // Reset before the caller looks at the group: a change from here on queues it again.
        Interlocked.Exchange(ref _waits[group], 0);
        return true;
    }

    /// <summary>Waits until a group can be taken.</summary>
    public async Task WaitAsync(CancellationToken cancellationToken) => await _order.Reader.WaitToReadAsync(cancellationToken);
}
