using Coordinator.Contracts;

namespace Coordinator.Tests;

internal static class PeerChangeErrors
{
    /// <summary>
    /// Returns whether an operator should retry a membership change, with the same nonce, after this error.
    /// </summary>
    public static bool IsRetryable(ErrorCode error) => error is ErrorCode.PeerChangeInProgress or ErrorCode.OutcomeUnknown
        or ErrorCode.SiloUnreachable or ErrorCode.NoQuorum or ErrorCode.NotLeader or ErrorCode.Stopping;
}
