namespace Coordinator.Replica.State;

/// <summary>
/// An object that expires at a point in the replicated log's time, such as a session or a wait with a timeout.
/// <see cref="Id"/> is the index of the log entry that created the object. Sorting by <see cref="DueUs"/> and then by
/// <see cref="Id"/> therefore gives a unique order.
/// </summary>
internal abstract class ExpiringItem(long id)
{
    public const int NotInHeap = -1;

    public long Id { get; } = id;

    /// <summary>The log time at which the item ends, or <see cref="long.MaxValue"/> if it has no deadline.</summary>
    public long DueUs { get; set; } = long.MaxValue;

    /// <summary>The item's position in the heap. Only the heap sets it.</summary>
    public int Slot { get; set; } = NotInHeap;

    /// <summary>The number of bytes that <see cref="StateSizeEstimator"/> has counted for this item.</summary>
    public int CountedBytes { get; set; }
}

/// <summary>
/// An indexed binary heap of deadlines. Items can be moved or removed, so the heap contains only live items regardless
/// of how often sessions are renewed. The order is total, so results do not depend on the heap's layout.
/// </summary>
internal sealed class DeadlineHeap
{
    private readonly List<ExpiringItem> _items = [];

    public int Count => _items.Count;

    /// <summary>The items, in an order that can differ between replicas.</summary>
    public IReadOnlyList<ExpiringItem> Items => _items;

    /// <summary>The earliest deadline, or <see cref="long.MaxValue"/> if there is none.</summary>
    public long NextDueUs => _items.Count == 0 ? long.MaxValue : _items[0].DueUs;

    /// <summary>Returns the next item that is due at <paramref name="logTimeUs"/> without removing it.</summary>
    public ExpiringItem? PeekDue(long logTimeUs) => _items.Count > 0 && _items[0].DueUs <= logTimeUs ? _items[0] : null;

    public void Add(ExpiringItem item)
    {
        if (item.Slot != ExpiringItem.NotInHeap)
            throw new InvalidOperationException($"Item {item.Id} is already in the heap.");
        _items.Add(item);
        MoveUp(item, _items.Count - 1);
    }

    public void Postpone(ExpiringItem item, long dueUs)
    {
        if (dueUs < item.DueUs)
            throw new InvalidOperationException($"The deadline of item {item.Id} cannot be moved earlier.");
        item.DueUs = dueUs;
        MoveDown(item, item.Slot);
    }

    /// <summary>Removes <paramref name="item"/> if it is in the heap.</summary>
    public void Remove(ExpiringItem item)
    {
        int slot = item.Slot;
        if (slot == ExpiringItem.NotInHeap)
            return;
        item.Slot = ExpiringItem.NotInHeap;
        ExpiringItem last = _items[^1];
        _items.RemoveAt(_items.Count - 1);
        if (ReferenceEquals(last, item))
            return;
        MoveUp(last, slot);
        MoveDown(last, last.Slot);
    }

    private void MoveUp(ExpiringItem item, int slot)
    {
        while (slot > 0)
        {
            int parent = (slot - 1) / 2;
            if (!IsBefore(item, _items[parent]))
                break;
            Place(_items[parent], slot);
            slot = parent;
        }
        Place(item, slot);
    }

    private void MoveDown(ExpiringItem item, int slot)
    {
        while (true)
        {
            int child = 2 * slot + 1;
            if (child >= _items.Count)
                break;
            if (child + 1 < _items.Count && IsBefore(_items[child + 1], _items[child]))
                child++;
            if (!IsBefore(_items[child], item))
                break;
            Place(_items[child], slot);
            slot = child;
        }
        Place(item, slot);
    }

    private void Place(ExpiringItem item, int slot)
    {
        _items[slot] = item;
        item.Slot = slot;
    }

    private static bool IsBefore(ExpiringItem x, ExpiringItem y) => x.DueUs < y.DueUs || (x.DueUs == y.DueUs && x.Id < y.Id);
}
