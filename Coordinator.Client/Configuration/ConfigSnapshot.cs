namespace Coordinator.Client;

/// <summary>Represents all configuration entries under a prefix at one revision.</summary>
/// <param name="Revision">
/// The revision of the snapshot. To receive all later changes, watch from <see cref="NextRevision"/>.
/// </param>
/// <param name="Entries">The entries, in ordinal order of their keys.</param>
/// <param name="Group">The group that the revision belongs to.</param>
public sealed record ConfigSnapshot(long Revision, IReadOnlyList<ConfigEntry> Entries, int Group = 0)
{
    /// <summary>
    /// Gets the ID of the cluster that the snapshot and its revisions belong to, or an empty string if the server did
    /// not report it.
    /// </summary>
    public string ClusterId { get; init; } = "";

    /// <summary>Gets the first revision that the snapshot does not include.</summary>
    public long NextRevision => Revision + 1;
}
