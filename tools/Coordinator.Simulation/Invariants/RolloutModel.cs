using System.Text.Json;
using Coordinator.Simulation.Rollouts;

namespace Coordinator.Simulation.Invariants;

/// <summary>
/// A reference model that records the active settings rollouts for each instance label at each revision. The model does
/// not use the product's rollout code. The client that starts a rollout declares the rollout's changes and target. Only
/// the rollout's state is read from the committed entries.
/// </summary>
internal sealed class RolloutModel
{
    private readonly Dictionary<string, IntendedRollout> _intended = new(StringComparer.Ordinal);
    private readonly List<IntendedRollout> _out = [];

    /// <summary>All rollouts that were ever started for a label, in start order.</summary>
    public IReadOnlyList<IntendedRollout> PutOut => _out;

    public void Intend(IntendedRollout rollout) => _intended.Add(rollout.Id, rollout);

    /// <summary>
    /// Returns the rollout that a configuration value belongs to, or <see langword="null"/> if the value was written
    /// directly.
    /// </summary>
    public IntendedRollout? RolloutOf(string value) => _intended.GetValueOrDefault(value.Split(':')[0]);

    /// <summary>Applies a key change.</summary>
    /// <returns>
    /// The affected rollout and its new state, or <see langword="null"/> if the change affects no rollout or only a
    /// draft.
    /// </returns>
    public (IntendedRollout Rollout, string State)? Follow(string key, ConfigKeyVersion version)
    {
        if (!key.StartsWith(RolloutWorkload.Folder, StringComparison.Ordinal) || !key.EndsWith("~release", StringComparison.Ordinal))
            return null;
        using var stored = JsonDocument.Parse(version.Entry!.Value.Memory);
        IntendedRollout rollout = _intended[stored.RootElement.GetProperty("id").GetString()!];
        string state = stored.RootElement.GetProperty("state").GetString()!;
        foreach (IntendedRollout earlier in _out.Where(one => one.Prefix == rollout.Prefix))
            earlier.EndedAt ??= version.Revision;
        if (state == "out")
        {
            rollout.OutAt = version.Revision;
            _out.Add(rollout);
        }
        rollout.WasPublished |= state == "published";
        return (rollout, state);
    }
}
