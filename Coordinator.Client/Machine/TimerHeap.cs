namespace Coordinator.Client.Machine;

/// <summary>
/// An item of a <see cref="TimerHeap{T}"/>. Only the heap sets <see cref="Due"/> and <see cref="HeapIndex"/>.
/// </summary>
internal interface ITimerHeapItem
{
    long Id { get; }

    TimeSpan Due { get; set; }

    /// <summary>The item's index in the heap, or -1 if it is not in a heap.</summary>
    int HeapIndex { get; set; }
}

/// <summary>
/// A min-heap of items ordered by due time, with ties broken by ID so that the order is deterministic. Checking for a
/// due item takes constant time. Invariant: <see cref="ITimerHeapItem.HeapIndex"/> is the item's index, or -1.
/// </summary>
internal sealed class TimerHeap<T> where T : class, ITimerHeapItem
{
    private readonly List<T> _heap = [];

    public int Count => _heap.Count;

    public TimeSpan NextDue => _heap.Count == 0 ? TimeSpan.MaxValue : _heap[0].Due;

    /// <summary>Returns a snapshot of the items, ordered by ID.</summary>
    public T[] ToArray() => [.. _heap.OrderBy(item => item.Id)];

    /// <summary>
    /// Adds or reschedules <paramref name="item"/>, or removes it if <paramref name="due"/> is
    /// <see cref="TimeSpan.MaxValue"/>.
    /// </summary>
    public void Arm(T item, TimeSpan due)
    {
        if (due == TimeSpan.MaxValue)
        {
            Remove(item);
            return;
        }
        item.Due = due;
        if (item.HeapIndex < 0)
        {
            item.HeapIndex = _heap.Count;
            _heap.Add(item);
        }
        Settle(item);
    }

    public void Remove(T item)
    {
        int index = item.HeapIndex;
        if (index < 0)
            return;
        T last = _heap[^1];
        _heap.RemoveAt(_heap.Count - 1);
        item.HeapIndex = -1;
        if (last == item)
            return;
        Place(last, index);
        Settle(last);
    }

    /// <summary>Removes and returns the earliest item if it is due.</summary>
    public T? TakeDue(TimeSpan now)
    {
        if (_heap.Count == 0 || _heap[0].Due > now)
            return null;
        T first = _heap[0];
        Remove(first);
        return first;
    }

    private void Settle(T item)
    {
        int index = item.HeapIndex;
        while (index > 0 && IsBefore(item, _heap[(index - 1) / 2]))
        {
            Place(_heap[(index - 1) / 2], index);
            index = (index - 1) / 2;
        }
        while (EarlierChild(index) is { } child && IsBefore(_heap[child], item))
        {
            Place(_heap[child], index);
            index = child;
        }
        Place(item, index);
    }

    private int? EarlierChild(int index)
    {
        int left = 2 * index + 1;
        if (left >= _heap.Count)
            return null;
        return left + 1 < _heap.Count && IsBefore(_heap[left + 1], _heap[left]) ? left + 1 : left;
    }

    private void Place(T item, int index)
    {
        _heap[index] = item;
        item.HeapIndex = index;
    }

    private static bool IsBefore(T a, T b) => a.Due != b.Due ? a.Due < b.Due : a.Id < b.Id;
}
