using Coordinator.Client.Machine;
using Coordinator.Contracts;

namespace Coordinator.Client.Connection;

internal enum LoopInputKind
{
    Submit,
    Cancel,
    Taken,

    /// <summary>The consumer of a stream has all that there is, and is done with the items that it names.</summary>
    Waits,
    Connected,
    Disconnected,
    DeadlinePassed,

    /// <summary>Somebody waits to hear whether it is lost.</summary>
    InDoubt,

    /// <summary>Nobody can release it any more: see <see cref="ForgottenHandle"/>.</summary>
    Forgotten,
    Shutdown,

    /// <summary>See <see cref="ClientGroups.ShareRevocation"/>.</summary>
    Revocation,

    /// <summary>See <see cref="ClientLoop.StopWaiting"/>.</summary>
    StopWaiting,

    /// <summary>See <see cref="ClientLoop.TimeOut"/>.</summary>
    TimeOut,
}

/// <summary>One thing that happened, for the loop. Which fields count follows from the kind.</summary>
internal readonly record struct LoopInput(
    LoopInputKind Kind, PendingCall? Call = null, SocketLink? Link = null, string Reason = "", LossMonitor? Monitor = null,
    int Items = 0, long Bytes = 0, ErrorCode Code = ErrorCode.Ok, ClientEffect.RevocationChanged? Revocation = null);
