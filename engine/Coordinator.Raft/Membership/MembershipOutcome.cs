using Coordinator.Raft.Tracker;

namespace Coordinator.Raft.Membership;

/// <summary>The result of applying a membership change to a configuration.</summary>
internal abstract record MembershipOutcome
{
    private MembershipOutcome()
    {
    }

    public static implicit operator MembershipOutcome(MembershipRejection reason) => new Rejected(reason);

    public sealed record Changed(Configuration Configuration, ProgressMap Peers) : MembershipOutcome;

    public sealed record Rejected(MembershipRejection Reason) : MembershipOutcome;
}
