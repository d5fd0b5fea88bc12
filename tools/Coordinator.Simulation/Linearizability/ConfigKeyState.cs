namespace Coordinator.Simulation.Linearizability;

/// <summary>The state of a configuration key, which is absent if and only if <see cref="Version"/> is 0.</summary>
/// <remarks>
/// <see cref="Revision"/> is the revision of the last change, including a delete. After a change with an unknown
/// outcome, it is a lower bound until a response reveals the actual value.
/// </remarks>
internal readonly record struct ConfigKeyState(string? Value, long Version, long Revision, bool RevisionIsKnown)
{
    public bool MayHaveRevision(long revision) => RevisionIsKnown ? revision == Revision : revision >= Revision;

    /// <summary>
    /// Returns the state after the key is written. Pass <see langword="null"/> for <paramref name="revision"/> if the
    /// revision of the write is unknown.
    /// </summary>
    public ConfigKeyState Put(string value, long? revision) =>
        new(value, Version + 1, revision ?? Revision + 1, revision is not null);

    /// <summary>Returns the state after the key is deleted. A key that is created again starts at version 1.</summary>
    public ConfigKeyState Delete(long? revision) => new(null, 0, revision ?? Revision + 1, revision is not null);

    public override string ToString() => Value is null
        ? "absent"
        : $"\"{Value}\" version {Version} revision {(RevisionIsKnown ? "" : "≥ ")}{Revision}";
}
