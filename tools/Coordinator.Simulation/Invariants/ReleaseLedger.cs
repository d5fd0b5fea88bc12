using System.Text.Json;
using Coordinator.Simulation.Releases;

namespace Coordinator.Simulation.Invariants;

/// <summary>
/// What was released to whom, and when: a second opinion that uses no code of releases. What a release changes, and for whom, its releaser says;
/// of the committed entries it reads only which release is in which state.
/// </summary>
internal sealed class ReleaseLedger
{
    private readonly Dictionary<string, IntendedRelease> _intended = new(StringComparer.Ordinal);
    private readonly List<IntendedRelease> _out = [];

    /// <summary>All that were ever put out for a label, in that order.</summary>
    public IReadOnlyList<IntendedRelease> PutOut => _out;

    public void Intend(IntendedRelease release) => _intended.Add(release.Id, release);

    /// <summary>Whose value it is; null: that of a plain put.</summary>
    public IntendedRelease? ReleaseOf(string value) => _intended.GetValueOrDefault(value.Split(':')[0]);

    /// <returns>The release that the change is about, and its state now; null: it is about none, or about a draft.</returns>
    public (IntendedRelease Release, string State)? Follow(string key, ConfigVersion version)
    {
        if (!key.StartsWith(ReleaseWorkload.Folder, StringComparison.Ordinal) || !key.EndsWith("~release", StringComparison.Ordinal))
            return null;
        using var stored = JsonDocument.Parse(version.Entry!.Value.Memory);
        IntendedRelease release = _intended[stored.RootElement.GetProperty("id").GetString()!];
        string state = stored.RootElement.GetProperty("state").GetString()!;
        foreach (IntendedRelease earlier in _out.Where(one => one.Prefix == release.Prefix))
            earlier.EndedAt ??= version.Revision;
        if (state == "out")
        {
            release.OutAt = version.Revision;
            _out.Add(release);
        }
        release.WasPublished |= state == "published";
        return (release, state);
    }
}
