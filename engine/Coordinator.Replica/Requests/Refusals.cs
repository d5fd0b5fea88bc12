using Coordinator.Contracts;
using Coordinator.Raft;

namespace Coordinator.Replica;

/// <summary>What a replica says when it doesn't do what it is asked.</summary>
internal static class Refusals
{
    public static ErrorCode CodeOf(ProposalResult result) =>
        result == ProposalResult.UncommittedLimit ? ErrorCode.Overloaded : ErrorCode.NotLeader;

    /// <summary>Of a replica that does not lead, or does not run.</summary>
    public static ErrorCode CodeOf(ServiceState service) =>
        service == ServiceState.Quarantined ? ErrorCode.Quarantined : ErrorCode.NotLeader;

    public static string TextOf(ErrorCode code) => code switch
    {
        ErrorCode.Overloaded => "Too many proposals wait for a quorum; try again.",
        ErrorCode.Quarantined => "This replica's storage cannot be trusted; it takes no part.",
        ErrorCode.Stopping => "This replica has stopped.",
        ErrorCode.ReplicaBehind or ErrorCode.RolledBack or ErrorCode.TooManyWatches => ErrorText.Of(code),
        ErrorCode.NoQuorum => "No quorum confirmed the leader in time.",
        _ => "This replica does not lead the group.",
    };
}
