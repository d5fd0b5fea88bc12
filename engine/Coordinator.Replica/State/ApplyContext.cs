namespace Coordinator.Replica.State;

/// <summary>The entry being applied: its index, the log time that its stamp made, and where its effects go.</summary>
internal readonly record struct ApplyContext(long Index, long LogTimeUs, ApplyEffects Effects)
{
    /// <summary>The group's feature level before the entry's command.</summary>
    public int Level { get; init; }

    /// <summary>What the state's <see cref="CoordinationState.UnixMs"/> is with this entry: for people alone.</summary>
    public long UnixMs { get; init; }

    /// <summary>Who asks for the command; null: that is not known, or the group's level knows no quotas.</summary>
    public Principal? Caller { get; init; }

    /// <summary>The log time after so long; one beyond the end of time is its end.</summary>
    public static long After(long fromUs, long spanUs) => fromUs > long.MaxValue - spanUs ? long.MaxValue : fromUs + spanUs;
}
