using Coordinator.Raft.Tracker;

namespace Coordinator.Raft.Membership;

/// <summary>The result of applying a membership change to a configuration.</summary>
internal abstract record MembershipChangeResult
{
    private MembershipChangeResult()
    {
    }

    public static implicit operator MembershipChangeResult(MembershipChangeRejectionReason reason) => new Rejected(reason);

    public sealed record Changed(Configuration Configuration, FollowerProgressMap Peers) : MembershipChangeResult;

    public sealed record Rejected(MembershipChangeRejectionReason Reason) : MembershipChangeResult;
}
