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

    /// <summary>The keys whose values at this revision the history no longer has.</summary>
    internal IReadOnlyList<Contracts.LostKeys> Lost { get; init; } = [];

    /// <summary>Returns a test of whether a key that is not among the entries might have had a value.</summary>
    internal Func<string, bool> CreateLossTest()
    {
        HashSet<string> keys = [.. Lost.Select(lost => lost.Name)];
        string[] prefixes = [.. Lost.Where(lost => lost.IsPrefix).Select(lost => lost.Name)];
        return key => keys.Contains(key) || prefixes.Any(prefix => key.StartsWith(prefix, StringComparison.Ordinal));
    }
}
