using Coordinator.Raft.Tracker;

namespace Coordinator.Raft.Membership;

/// <summary>Checks the invariants that every configuration must satisfy.</summary>
internal static class MembershipRules
{
    public static void Require(Configuration configuration, FollowerProgressMap peers)
    {
        foreach (PeerId id in configuration.Voters.Ids())
        {
            bool tracked = peers.Find(id) is { IsLearner: false };
            Invariant.Require(tracked, $"voter {id} of {configuration} is not tracked as a voter");
        }

        foreach (PeerId id in configuration.Learners)
        {
            Invariant.Require(!configuration.Voters.Contains(id), $"{id} is both a voter and a learner in {configuration}");
            bool tracked = peers.Find(id) is { IsLearner: true };
            Invariant.Require(tracked, $"learner {id} of {configuration} is not tracked as a learner");
        }

        foreach (PeerId id in configuration.LearnersNext)
        {
            Invariant.Require(
                configuration.Voters.Outgoing.Contains(id),
                $"{id} is a staged learner but not an outgoing voter in {configuration}");
        }

        Invariant.Require(
            configuration.IsJoint || (configuration.LearnersNext.IsEmpty && !configuration.AutoLeave),
            $"{configuration} is not joint but has staged learners or auto-leave");
        for (int i = 0; i < peers.Count; i++)
        {
            PeerId id = peers.IdAt(i);
            Invariant.Require(configuration.Contains(id), $"{id} is tracked but not in {configuration}");
        }
    }
}
