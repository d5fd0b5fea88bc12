using Coordinator.Replica.State;

namespace Coordinator.Grains;

/// <param name="Level">The highest feature level that its program applies; 0: an earlier program, which doesn't tell.</param>
internal readonly record struct SiloLevel(string Silo, int Level);

/// <summary>
/// Whether the cluster as a whole can take a feature level (rule 25). A group's leader asks the group's members. But a silo without a peer may
/// be given one at any time, and could not run it; and what one group has taken is final, whatever the next one says.
/// </summary>
internal static class UpgradeReadiness
{
    // Servers report their level since level 10. This value does not rise with later releases.
    private const int UnreportedLevel = FeatureLevels.HoldsApart;

    /// <summary>What an operator may confirm of this group now.</summary>
    public static int PossibleLevel(GroupView group, IReadOnlyList<SiloLevel> silos) => Math.Max(
        group.FeatureLevel, Math.Min(group.PossibleLevel, silos.Select(silo => silo.Level).DefaultIfEmpty(int.MaxValue).Min()));

    /// <summary>Whether a silo that tells this of its program could run a peer of a group at that level.</summary>
    /// <param name="told">As <see cref="SiloLevel.Level"/>.</param>
    public static bool Applies(int told, int level) => level <= (told == 0 ? UnreportedLevel : told);

    /// <param name="silos">The others that are reached.</param>
    /// <param name="groups">All but the one that is to be raised, whose leader decides.</param>
    /// <returns>Null: nothing is known here that speaks against it.</returns>
    public static string? WhyNot(int level, IReadOnlyList<SiloLevel> silos, IEnumerable<GroupView> groups)
    {
        foreach (SiloLevel silo in silos)
        {
            if (silo.Level < level)
            {
                return silo.Level == 0
                    ? $"Silo {silo.Silo} runs an earlier program: upgrade it first."
                    : $"Silo {silo.Silo} supports feature level {silo.Level}, not {level}: upgrade it first.";
            }
        }
        return groups.Select(group => WhyNot(level, group)).FirstOrDefault(why => why is not null);
    }

    private static string? WhyNot(int level, GroupView group)
    {
        if (group.FeatureLevel >= level)
            return null;
        if (group.Leader.IsNone)
            return $"Group {group.Group} has no leader now, and no group is raised alone.";
        if (group.Members.FirstOrDefault(member => group.FactOf(member) is not { } fact || !PeerStatusReport.Runs(fact)) is { } silent)
            return $"Peer {silent.PeerId} of group {group.Group} ({silent.Silo}) does not answer: nobody knows what its program supports.";
        return group.PossibleLevel >= level ? null : $"Not all members of group {group.Group} support feature level {level}, and no group is raised alone.";
    }
}
