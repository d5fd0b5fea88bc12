using Coordinator.Client;

namespace Coordinator.Tests.Fences;

/// <summary>
/// A fake lock handle that reports itself as held until it is released, like a paused holder whose lock has passed to
/// another client.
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
