using System.Text.Json.Serialization;

namespace Coordinator.Simulation.Linearizability;

/// <summary>An operation of a session or an observer on a lock.</summary>
[JsonPolymorphic(TypeDiscriminatorPropertyName = "op")]
[JsonDerivedType(typeof(Acquire), "acquire")]
[JsonDerivedType(typeof(Release), "release")]
[JsonDerivedType(typeof(Withdraw), "withdraw")]
[JsonDerivedType(typeof(Look), "look")]
[JsonDerivedType(typeof(EndSession), "end-session")]
internal abstract record LockOperationInput
{
    /// <summary>An acquire request, with or without a wait.</summary>
    /// <remarks>
    /// A request that was canceled before it was granted had no effect. If a request got no response, record both the
    /// request and its cancellation (<see cref="Withdraw"/>) with an unknown outcome.
    /// </remarks>
    /// <param name="Request">
    /// The ID by which a cancellation identifies this request, or 0 if it is never canceled.
    /// </param>
    public sealed record Acquire(string Name, long Session, long Request = 0) : LockOperationInput;

    /// <summary>
    /// A release request. A <paramref name="Token"/> of 0 releases the session's grant of the lock regardless of its
    /// fencing token.
    /// </summary>
    public sealed record Release(string Name, long Session, long Token) : LockOperationInput;

    /// <summary>
    /// A cancellation of one acquire request that also releases the lock if it was granted. All cancellations of the
    /// same request count as one operation.
    /// </summary>
    public sealed record Withdraw(string Name, long Session, long Request) : LockOperationInput;

    public sealed record Look(string Name) : LockOperationInput;

    /// <summary>The end of a session, which permanently releases all of the session's locks.</summary>
    /// <remarks>
    /// A possible expiration is recorded as an operation with an unknown outcome. Its invocation time is the earliest
    /// time at which the session could expire: one TTL after the last acknowledged keep-alive was sent.
    /// </remarks>
    /// <param name="Name">
    /// The lock in whose history the end is recorded, or <see langword="null"/> for all locks.
    /// </param>
    public sealed record EndSession(long Session, string? Name = null) : LockOperationInput;
}

/// <summary>The service's response to an operation.</summary>
[JsonPolymorphic(TypeDiscriminatorPropertyName = "outcome")]
[JsonDerivedType(typeof(Granted), "granted")]
[JsonDerivedType(typeof(NotAcquired), "not-acquired")]
[JsonDerivedType(typeof(AlreadyHeld), "already-held")]
[JsonDerivedType(typeof(Released), "released")]
[JsonDerivedType(typeof(NotHeld), "not-held")]
[JsonDerivedType(typeof(Holder), "holder")]
[JsonDerivedType(typeof(Free), "free")]
[JsonDerivedType(typeof(Ended), "ended")]
internal abstract record LockOperationOutput
{
    public sealed record Granted(long Token) : LockOperationOutput;

    /// <summary>
    /// The acquire request failed because the lock was held. A request without a wait fails immediately, and a waiting
    /// request fails at its timeout.
    /// </summary>
    public sealed record NotAcquired : LockOperationOutput;

    /// <summary>
    /// The same session already holds the lock. <paramref name="Token"/> is 0 if it was not reported.
    /// </summary>
    public sealed record AlreadyHeld(long Token = 0) : LockOperationOutput;

    /// <summary>
    /// The lock was released. <paramref name="Token"/> is the token of the released grant, or 0 if it was not reported.
    /// </summary>
    public sealed record Released(long Token = 0) : LockOperationOutput;

    /// <summary>The session does not hold the lock, or the token does not match.</summary>
    public sealed record NotHeld : LockOperationOutput;

    public sealed record Holder(long Session, long Token) : LockOperationOutput;

    public sealed record Free : LockOperationOutput;

    public sealed record Ended : LockOperationOutput;
}
