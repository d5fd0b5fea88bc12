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
    /// <summary>An acquire, with or without a wait.</summary>
    /// <remarks>
    /// An acquire that was canceled without a token had no effect. An acquire without a response has an unknown
    /// outcome, and so does the withdrawal that its cancellation may have caused. Record both.
    /// </remarks>
    /// <param name="Request">The ID by which a withdrawal identifies this acquire, or 0 if none will.</param>
    public sealed record Acquire(string Name, long Session, long Request = 0) : LockInput;

    /// <summary>
    /// A release. A <paramref name="Token"/> of 0 releases whatever grant the session has on the name.
    /// </summary>
    public sealed record Release(string Name, long Session, long Token) : LockInput;

    /// <summary>
    /// A cancellation that releases the grant of one specific acquire. All cancellations of that acquire are one
    /// operation.
    /// </summary>
    public sealed record Withdraw(string Name, long Session, long Request) : LockInput;

    public sealed record Look(string Name) : LockInput;

    /// <summary>Permanently ends all grants of a session.</summary>
    /// <remarks>
    /// A possible expiration is recorded with an unknown outcome and is invoked at the earliest possible time, which is
    /// one TTL after the last acknowledged keep-alive was sent.
    /// </remarks>
    /// <param name="Name">The lock that observes the end, or <see langword="null"/> for all locks.</param>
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

    /// <summary>The lock was held when a try-acquire ran or when a bounded wait ended.</summary>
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
