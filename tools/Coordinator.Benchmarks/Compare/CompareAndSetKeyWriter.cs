namespace Coordinator.Benchmarks.Compare;

/// <summary>
/// A key that one benchmark worker updates with compare-and-set. The version of the last update is cached.
/// </summary>
/// <param name="read">Returns the key's version, or 0 if the key does not exist.</param>
/// <param name="change">Updates the key from the given version and returns the new version.</param>
internal sealed class CompareAndSetKeyWriter(Func<Task<long>> read, Func<long, Task<long>> change)
{
    private long? _version;

    public async Task ChangeAsync()
    {
        long expected = _version ?? await read();
        _version = null; // If the update fails, its outcome is unknown, so the version must be read again.
        _version = await change(expected);
    }
}
