namespace Coordinator.Benchmarks.Compare;

/// <summary>A key that one loop changes by compare-and-set: it knows the version that its last change made.</summary>
/// <param name="read">Its version; 0: there is no such key.</param>
/// <param name="change">From that version; gives the new one.</param>
internal sealed class VersionedKey(Func<Task<long>> read, Func<long, Task<long>> change)
{
    private long? _version;

    public async Task ChangeAsync()
    {
        long expected = _version ?? await read();
        _version = null; // If the change fails, it may have happened or not.
        _version = await change(expected);
    }
}
