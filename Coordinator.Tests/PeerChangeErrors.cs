using Coordinator.Contracts;

namespace Coordinator.Tests;

internal static class PeerChangeErrors
{
    /// <summary>Whether an operator repeats a change of peers, with the same nonce, after this error.</summary>
    public static bool IsRetryable(ErrorCode error) => error is ErrorCode.PeerChangeInProgress or ErrorCode.OutcomeUnknown
        or ErrorCode.SiloUnreachable or ErrorCode.NoQuorum or ErrorCode.NotLeader or ErrorCode.Stopping;
}
