namespace Coordinator.Grains;

/// <summary>Admits one operator snapshot at a time in a silo, of whichever group.</summary>
internal sealed class SnapshotSlot
{
    private int _taken;

    public bool TryTake() => Interlocked.CompareExchange(ref _taken, 1, 0) == 0;

    public void Release() => Volatile.Write(ref _taken, 0);
}
