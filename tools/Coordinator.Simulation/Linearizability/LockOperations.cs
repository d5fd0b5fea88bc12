using System.Text.Json.Serialization;

namespace Coordinator.Simulation.Linearizability;

/// <summary>An operation of a session or an observer on a lock.</summary>
[JsonPolymorphic(TypeDiscriminatorPropertyName = "op")]
[JsonDerivedType(typeof(Acquire), "acquire")]
[JsonDerivedType(typeof(Release), "release")]
[JsonDerivedType(typeof(Withdraw), "withdraw")]
[JsonDerivedType(typeof(Look), "look")]
[JsonDerivedType(typeof(EndSession), "end-session")]
internal abstract record LockInput
{
    /// <summary>An acquire request, with or without a wait.</summary>
    /// <remarks>
    /// A request that was canceled before it was granted had no effect. If a request got no response, record both the
    /// request and its cancellation (<see cref="Withdraw"/>) with an unknown outcome.
    /// </remarks>
    /// <param name="Request">
    /// The ID by which a cancellation identifies this request, or 0 if it is never canceled.
    /// </param>
    public sealed record Acquire(string Name, long Session, long Request = 0) : LockInput;

    /// <summary>
    /// A release request. A <paramref name="Token"/> of 0 releases the session's grant of the lock regardless of its
    /// fencing token.
    /// </summary>
    public sealed record Release(string Name, long Session, long Token) : LockInput;

    /// <summary>
    /// A cancellation of one acquire request that also releases the lock if it was granted. All cancellations of the
    /// same request count as one operation.
    /// </summary>
    public sealed record Withdraw(string Name, long Session, long Request) : LockInput;

    public sealed record Look(string Name) : LockInput;

    /// <summary>The end of a session, which permanently releases all of the session's locks.</summary>
    /// <remarks>
    /// A possible expiration is recorded as an operation with an unknown outcome. Its invocation time is the earliest
    /// time at which the session could expire: one TTL after the last acknowledged keep-alive was sent.
    /// </remarks>
    /// <param name="Name">
    /// The lock in whose history the end is recorded, or <see langword="null"/> for all locks.
    /// </param>
    public sealed record EndSession(long Session, string? Name = null) : LockInput;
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
internal abstract record LockOutput
{
    public sealed record Granted(long Token) : LockOutput;

    /// <summary>
    /// The acquire request failed because the lock was held. A request without a wait fails immediately, and a waiting
    /// request fails at its timeout.
    /// </summary>
    public sealed record NotAcquired : LockOutput;

    /// <summary>
    /// The same session already holds the lock. <paramref name="Token"/> is 0 if it was not reported.
    /// </summary>
    public sealed record AlreadyHeld(long Token = 0) : LockOutput;

    /// <summary>
    /// The lock was released. <paramref name="Token"/> is the token of the released grant, or 0 if it was not reported.
    /// </summary>
    public sealed record Released(long Token = 0) : LockOutput;

    /// <summary>The session does not hold the lock, or the token does not match.</summary>
    public sealed record NotHeld : LockOutput;

    public sealed record Holder(long Session, long Token) : LockOutput;

    public sealed record Free : LockOutput;

    public sealed record Ended : LockOutput;
}
