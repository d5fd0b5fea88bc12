using System.Diagnostics;
using Coordinator.Client.Machine;
using Coordinator.Contracts;

namespace Coordinator.Client;

/// <summary>
/// How something is acquired. A <see cref="TimeSpan"/> in its place is the <see cref="Wait"/> alone.
/// </summary>
public sealed record AcquireOptions
{
    /// <summary>
    /// At most 1 day; zero: one try; <see cref="Timeout.InfiniteTimeSpan"/>: as long as it takes. Null: infinite for an
    /// Acquire, one try for a TryAcquire.
    /// </summary>
    public TimeSpan? Wait { get; init; }

    /// <summary>
    /// The time after the grant at which the cluster revokes it and LostToken is canceled. The value must exceed
    /// <see cref="CoordinatorClientOptions.DriftMargin"/> and be at most 1 day. Zero (the default) and
    /// <see cref="Timeout.InfiniteTimeSpan"/> mean no limit.
    /// </summary>
    /// <remarks>
    /// Allow several round trips to the cluster. If three grants in a row expire before the client can return them,
    /// the acquire fails with <see cref="ErrorCode.InvalidHoldTime"/>.
    /// </remarks>
    public TimeSpan MaxHold { get; init; }

    /// <summary>
    /// If the holder's session expires, nobody gets it for so long, at most 1 minute: time for what the dead holder sent
    /// to arrive. Not after a release.
    /// </summary>
    public TimeSpan LockDelay { get; init; }

    /// <summary>
    /// Of exclusive locks: nobody else gets them before so long has passed since the grant, at most 1 day, though they are released or
    /// their holder dies. So what is to be done once is not done again by instances that come to it a little later. Needs a cluster whose
    /// upgrade to level 10 is confirmed; not together with <see cref="IsReentrant"/> or <see cref="KeepAfterRelease"/>.
    /// </summary>
    /// <remarks>
    /// Time in which the cluster is down or has no leader does not count, so an outage extends the period.
    /// </remarks>
    /// <example><code>
    /// await using LockHandle? job = await client.Locks.TryAcquireAsync("jobs/nightly", new() { AtLeastFor = TimeSpan.FromMinutes(10) });
    /// </code></example>
    public TimeSpan AtLeastFor { get; init; }

    /// <summary>The holder's own words, shown to those who wait: at most 1 KiB.</summary>
    public string Label { get; init; } = "";

    /// <summary>Shown beside the label. By default the current <see cref="Activity"/>'s id, if there is one.</summary>
    public string? TraceId { get; init; }

    /// <summary>
    /// Of a lock: if this client's session holds it already, it is entered once more, and is free when all its handles
    /// are released. Then it keeps no two tasks of this client apart.
    /// </summary>
    public bool IsReentrant { get; init; }

    /// <summary>
    /// A wait that closes a cycle, in which each waits for what the next holds, or for what this client holds itself, is
    /// refused with <see cref="ErrorCode.DeadlockDetected"/>. Only for who lets go of nothing while it waits: a client or
    /// <see cref="CoordinatorSession"/> that one task uses. All who wait in the cycle have to say it. Otherwise such a wait goes
    /// on, as another task may let go, and is logged. Null: as <see cref="CoordinatorClientOptions.RefusesDeadlocks"/>.
    /// </summary>
    public bool? RefusesDeadlock { get; init; }

    /// <summary>
    /// Of a single exclusive lock: when its handle is released, the client goes on holding it until another client wants it. Taken
    /// again here meanwhile, it costs no message, and has the same <see cref="HoldingHandle.FencingToken"/>. Who wants it elsewhere
    /// waits for this client's answer first, and while this client can't be reached it may be as long as its session lives. Not
    /// together with <see cref="MaxHold"/>, <see cref="IsReentrant"/> or <see cref="RefusesDeadlock"/>; nor is such a lock part of a
    /// deadlock that others have refused.
    /// </summary>
    public bool KeepAfterRelease { get; init; }

    public static implicit operator AcquireOptions(TimeSpan wait) => FromTimeSpan(wait);

    /// <summary>Only the wait.</summary>
    public static AcquireOptions FromTimeSpan(TimeSpan wait) => new() { Wait = wait };

    internal TimeSpan WaitOr(TimeSpan otherwise) => Wait ?? otherwise;

    internal AcquireRequest ToRequest(HoldingKind kind, params IReadOnlyList<string> names) => new()
    {
        Kind = kind,
        Names = names,
        MaxHold = MaxHold == Timeout.InfiniteTimeSpan ? TimeSpan.Zero
            : MaxHold >= TimeSpan.Zero ? MaxHold
            : throw new ArgumentException($"{nameof(MaxHold)} is negative ({MaxHold}). Use a positive time, or zero for no limit."),
        LockDelay = LockDelay,
        AtLeast = AtLeastFor,
        Label = Label ?? "",
        TraceId = TraceId ?? CurrentTraceId,
        IsReentrant = IsReentrant,
        RefusesDeadlock = RefusesDeadlock,
        IsKept = KeepAfterRelease,
    };

    // What somebody else has made of the current activity's id is no reason to refuse a lock.
    internal static string CurrentTraceId =>
        Activity.Current?.Id is { } id && ResourceName.LabelProblem(id) is null ? id : "";
}
