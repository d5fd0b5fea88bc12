namespace Coordinator.Replica.State;

/// <summary>A queue of changes in revision order. Changes are added at the end and dropped from the front.</summary>
internal sealed class ConfigChangeQueue
{
    private ConfigChange?[] _items = [];
    private int _start;

    public int Count { get; private set; }

    public ConfigChange this[int i] => _items[_start + i]!;

    /// <summary>Returns a copy of the changes from an index to the end.</summary>
    public ConfigChange[] From(int first) => _items[(_start + first)..(_start + Count)]!;

    public void Add(ConfigChange change)
    {
        if (_start + Count == _items.Length)
            MakeRoom();
        _items[_start + Count++] = change;
    }

    public void DropFirst()
    {
        _items[_start++] = null;
        if (--Count == 0)
            (_items, _start) = ([], 0);
    }

    /// <summary>
    /// Returns the index of the first change after a revision, or <see cref="Count"/> if there is none.
    /// </summary>
    public int FirstAbove(long revision)
    {
        int low = 0;
        int high = Count;
        // Each put searches for the newest change and for the oldest one.
        if (Count > 2 && this[Count - 2].Revision <= revision)
            low = Count - 1;
        else if (Count > 2 && this[1].Revision > revision)
            high = 1;
        while (low < high)
        {
            int middle = (low + high) >>> 1;
            if (this[middle].Revision <= revision)
                low = middle + 1;
            else
                high = middle;
        }
        return low;
    }

    private void MakeRoom()
    {
        ConfigChange?[] roomy = _start > _items.Length / 2 ? _items : new ConfigChange?[Math.Max(1, _items.Length * 2)];
        Array.Copy(_items, _start, roomy, 0, Count);
        Array.Clear(roomy, Count, roomy.Length - Count);
        _items = roomy;
        _start = 0;
    }
}
