using Coordinator.Contracts;

namespace Coordinator.Client;

/// <summary>Represents an audit entry for a lock or other resource that was forcibly released.</summary>
public sealed record ForcedReleaseEntry
{
    /// <summary>Gets the number of the Raft group that stores the released resource and this audit entry.</summary>
    public int Group { get; init; }

    /// <summary>Gets the sequence number of the entry, which increases within each group.</summary>
    public long Number { get; init; }

    /// <summary>Gets the kind of the released resource.</summary>
    public HoldingKind Kind { get; init; }

    /// <summary>Gets the name of the released resource.</summary>
    public string Name { get; init; } = "";

    /// <summary>
    /// Gets the time of the release, according to the clock of the Raft leader. The value is <see langword="null"/> if
    /// the release happened before the cluster began to record release times.
    /// </summary>
    public DateTimeOffset? At { get; init; }

    /// <summary>
    /// Gets the time that has elapsed since the release, measured by the cluster's own clock (log time).
    /// </summary>
    public TimeSpan Ago { get; init; }

    /// <summary>Gets the ID of the holder's session, or 0 if the released resource was a lease.</summary>
    public long SessionId { get; init; }

    /// <summary>Gets the metadata of the holder's session.</summary>
    public string SessionMetadata { get; init; } = "";

    /// <summary>Gets the fencing token of the released grant.</summary>
    public long FencingToken { get; init; }

    /// <summary>Gets the label that the holder specified. For a lease, this is the lease's owner.</summary>
    public string Label { get; init; } = "";

    /// <summary>Gets the identity of the caller that forced the release, as determined by the server.</summary>
    public string Caller { get; init; } = "";

    /// <summary>Gets the reason that the caller gave for the release.</summary>
    public string Reason { get; init; } = "";

    internal static ForcedReleaseEntry Of(ForcedRelease forced, int group) => new()
    {
        Group = group,
        Number = forced.Number,
        Kind = forced.Kind,
        Name = forced.Name,
        Ago = TimeSpan.FromMicroseconds(forced.AgoUs),
        At = ConfigEntry.TimeOf(forced.UnixMs),
        SessionId = forced.SessionId,
        SessionMetadata = forced.SessionMetadata,
        FencingToken = forced.Token,
        Label = forced.Label,
        Caller = forced.Caller,
        Reason = forced.Reason,
    };
}
