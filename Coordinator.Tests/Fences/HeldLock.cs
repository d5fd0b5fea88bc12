using Coordinator.Client;

namespace Coordinator.Tests.Fences;

/// <summary>
/// A fake lock handle that reports the lock as held until the handle is released. It simulates a paused holder that
/// does not know that another client now has the lock.
/// </summary>
internal sealed class HeldLock(long token, params string[] names) : LockHandle
{
    public override string Name => names[0];

    public override IReadOnlyList<string> Names => names;

    public override long FencingToken => token;

    public override long Floor => token;

    public override bool IsHeld => !IsReleased;

    public bool IsReleased { get; set; }
}
