using Coordinator.Contracts;

namespace Coordinator.Simulation.Invariants;

/// <summary>One version of a key. A key's versions have increasing revisions and non-decreasing indexes.</summary>
/// <param name="Entry">The key's entry, or <see langword="null"/> if the key was deleted.</param>
internal sealed record ConfigKeyVersion(long Index, long Revision, long UnixMs, ConfigEntry? Entry);
