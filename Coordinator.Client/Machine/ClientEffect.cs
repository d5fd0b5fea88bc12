using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>
/// An action that the machine requests from its loop. Effects are executed in order. A link number identifies a
/// connection, and events from an earlier connection are ignored.
/// </summary>
internal abstract record ClientEffect
{
    private ClientEffect()
    {
    }

    /// <summary>Opens a connection. The loop must respond by calling Connected or Disconnected.</summary>
    public sealed record Connect(int Link, string Endpoint) : ClientEffect;

    public sealed record Disconnect(int Link) : ClientEffect;

    /// <summary>
    /// Opens a second connection like <see cref="Connect"/>, while the current connection stays open.
    /// </summary>
    public sealed record ConnectBeside(int Link, string Endpoint) : ClientEffect;

    /// <summary>Replaces the current connection with the second connection.</summary>
    public sealed record Move(int Link) : ClientEffect;

    public sealed record Send(int Link, ClientFrame Frame) : ClientEffect;

    public sealed record SessionOpened(Session Session, SessionLifetime Lifetime) : ClientEffect;

    public sealed record SessionExtended(Session Session, SessionLifetime Lifetime) : ClientEffect;

    /// <summary>
    /// A session was lost. This effect precedes all of its consequences, so that holders are notified first.
    /// </summary>
    public sealed record SessionLost(Session Session, string Reason) : ClientEffect;

    /// <summary>A grant was lost although its session is still alive.</summary>
    public sealed record HoldingLost(Holding Holding, string Reason) : ClientEffect;

    /// <summary>The remaining maximum hold time of a grant was measured again.</summary>
    public sealed record HoldingExtended(Holding Holding, SessionLifetime Lifetime) : ClientEffect;

    /// <summary>Another client has requested the release of a grant, which is still held.</summary>
    public sealed record ReleaseRequested(Holding Holding, string Reason) : ClientEffect;

    public sealed record LeaseExtended(Lease Lease, SessionLifetime Lifetime) : ClientEffect;

    public sealed record LeaseLost(Lease Lease, string Reason) : ClientEffect;

    /// <summary>
    /// Delivers the next item to a stream's consumer. The loop notifies the machine when the item has been consumed.
    /// </summary>
    public sealed record Arrived(object Caller, StreamItem Item) : ClientEffect;

    public sealed record Completed(object Caller, Completion Completion) : ClientEffect;

    /// <summary>
    /// A revocation has started or ended (rule 30). Another machine of the same client and group has to wait for it too.
    /// </summary>
    public sealed record RevocationChanged(RevokeOperation Revocation, bool IsOpen) : ClientEffect;

    public sealed record Logged(ClientEvent Event) : ClientEffect;

    /// <summary>The last effect after a shutdown. The loop closes the connection if one is open.</summary>
    public sealed record Stopped : ClientEffect;
}
