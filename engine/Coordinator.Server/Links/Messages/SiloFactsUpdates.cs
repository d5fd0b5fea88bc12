using Coordinator.Contracts;

namespace Coordinator.Server.Links;

/// <summary>
/// Splits a silo's facts into updates for one link: all groups at first, then only the changed groups.
/// </summary>
/// <remarks>
/// Each update is small enough to be sent in order, and a receiver of all updates has the silo's complete facts.
/// <c>AllRun</c> becomes true only in the last update, because a peer that is listed after that flag would be
/// considered lost.
/// </remarks>
internal sealed class SiloFactsUpdates
{
    private const int PieceBytesMax = LinkLimits.SmallFrameBytesMax / 2;

    private SiloFacts? _told;

    /// <summary>Returns the updates since the previous call.</summary>
    /// <param name="facts">
    /// The current facts, which must not be modified afterward. An unchanged fact is the same object as before.
    /// </param>
    public IReadOnlyList<SiloFacts> Next(SiloFacts facts)
    {
        SiloFacts? before = _told;
        _told = facts;
        List<SiloFacts> pieces = [new SiloFacts { Partial = before is not null }];
        int bytes = 0;
        foreach (GroupFact[] group in Changed(before, facts))
        {
            int more = group.Sum(fact => fact.CalculateSize());
            if (bytes > 0 && bytes + more > PieceBytesMax)
            {
                pieces.Add(new SiloFacts { Partial = true });
                bytes = 0;
            }
            pieces[^1].Groups.Add(group);
            bytes += more;
        }
        if (before is not null)
            pieces[^1].Emptied.Add(before.Groups.Select(fact => fact.Group).Except(facts.Groups.Select(fact => fact.Group)));
        foreach (SiloFacts piece in pieces)
        {
            (piece.Stopping, piece.ClusterId, piece.Server) = (facts.Stopping, facts.ClusterId, facts.Server);
            (piece.SupportedLevel, piece.SecretKey, piece.Report) = (facts.SupportedLevel, facts.SecretKey, facts.Report);
            piece.AllRun = facts.AllRun && (piece == pieces[^1] || before is { AllRun: true });
        }
        return pieces;
    }

    private static IEnumerable<GroupFact[]> Changed(SiloFacts? before, SiloFacts facts)
    {
        ILookup<int, GroupFact>? known = before?.Groups.ToLookup(fact => fact.Group);
        return facts.Groups.GroupBy(fact => fact.Group).Select(group => group.ToArray())
            .Where(group => known is null || !known[group[0].Group].SequenceEqual(group));
    }
}
