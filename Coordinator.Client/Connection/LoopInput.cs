using Coordinator.Client.Machine;
using Coordinator.Contracts;

namespace Coordinator.Client.Connection;

internal enum LoopInputKind
{
    Submit,
    Cancel,
    Taken,

    /// <summary>
    /// A stream consumer has read all available items and reports the items that it has finished processing.
    /// </summary>
    Waits,
    Connected,
    Disconnected,
    DeadlinePassed,

    /// <summary>A caller is waiting to learn whether a grant is lost.</summary>
    InDoubt,

    /// <summary>A handle was garbage-collected without being released. See <see cref="ForgottenHandle"/>.</summary>
    Forgotten,
    Shutdown,

    /// <summary>See <see cref="ClientGroups.ShareRevocation"/>.</summary>
    Revocation,

    /// <summary>See <see cref="ClientLoop.StopWaiting"/>.</summary>
    StopWaiting,

    /// <summary>See <see cref="ClientLoop.TimeOut"/>.</summary>
    TimeOut,
}

/// <summary>An event for the client loop. The kind determines which fields are used.</summary>
internal readonly record struct LoopInput(
    LoopInputKind Kind, PendingCall? Call = null, SocketLink? Link = null, string Reason = "", LossMonitor? Monitor = null,
    int Items = 0, long Bytes = 0, ErrorCode Code = ErrorCode.Ok, ClientEffect.RevocationChanged? Revocation = null);
