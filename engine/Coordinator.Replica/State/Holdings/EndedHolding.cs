using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>
/// What somebody had of one resource, from its grant to its end. Times are of the day, for people; 0: nobody has noted it. A value, not an
/// object: one more costs its release a few stores.
/// </summary>
internal readonly record struct EndedHolding
{
    public required long Number { get; init; }

    public required HoldingKind Kind { get; init; }

    public required HoldingEnd End { get; init; }

    /// <summary>At its end: it may have been exclusive before.</summary>
    public required bool IsShared { get; init; }

    public required int Permits { get; init; }

    public required string Name { get; init; }

    /// <summary>0: it was a lease.</summary>
    public required long SessionId { get; init; }

    public required string SessionMetadata { get; init; }

    public required string Label { get; init; }

    public required long Token { get; init; }

    public required long FromUnixMs { get; init; }

    public required long ToUnixMs { get; init; }

    /// <summary>Who has forced it; otherwise empty.</summary>
    public required string EndedBy { get; init; }

    /// <summary>Of its texts.</summary>
    public int Length => Name.Length + SessionMetadata.Length + Label.Length + EndedBy.Length;

    public ulong Hash()
    {
        var hash = new StateHash((ulong)Number);
        hash.Add(((long)Kind << 48) ^ ((long)End << 40) ^ ((IsShared ? 1L : 0) << 32) ^ Permits);
        hash.Add(SessionId);
        hash.Add(Token);
        hash.Add(FromUnixMs);
        hash.Add(ToUnixMs);
        hash.Add(Name);
        hash.Add(SessionMetadata);
        hash.Add(Label);
        hash.Add(EndedBy);
        return hash.Value;
    }
}
