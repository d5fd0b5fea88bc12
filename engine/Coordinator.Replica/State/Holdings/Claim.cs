namespace Coordinator.Replica.State;

/// <summary>
/// One acquire. It first waits in the queue of each of its resources, and then holds them until each is released. Its
/// ID is the index of the acquire's entry.
/// </summary>
/// <remarks>
/// A claim is either in all of its queues or in none (rule 20), and is in either its session's waits or its session's
/// holdings. <see cref="DueItem.DueUs"/> is the end of a bounded wait, and after the grant, the end of the maximum hold
/// time or lease.
/// </remarks>
internal sealed class Claim : DueItem
{
    public Claim(long entryIndex, Session? session)
        : base(entryIndex)
    {
        Session = session;
        InSession = new LinkedListNode<Claim>(this);
    }

    /// <summary>The session, or <see langword="null"/> for a lease.</summary>
    public Session? Session { get; }

    /// <summary>The lease terms, or <see langword="null"/> for a session's claim.</summary>
    public LeaseTerms? Lease { get; set; }

    /// <summary>The request ID of the acquire, or 0 if it had none.</summary>
    public long RequestId { get; init; }

    /// <summary>The holder's label. For a lease, the owner.</summary>
    public string Label { get; init; } = "";

    public string TraceId { get; init; } = "";

    /// <summary>For an election, the value that the leader publishes.</summary>
    public string Value { get; set; } = "";

    /// <summary>The maximum hold time, or 0 for no limit.</summary>
    public long MaxHoldUs { get; init; }

    /// <summary>How long the resources stay unavailable if the holder dies.</summary>
    public long LockDelayUs { get; set; }

    /// <summary>
    /// The minimum time after the grant during which no other claim gets the resources, unless they are released by
    /// force. A value of 0 means no minimum.
    /// </summary>
    public long AtLeastUs { get; init; }

    /// <summary>
    /// Whether this claim upgrades a shared lock, which its session holds until the upgrade is granted.
    /// </summary>
    public bool IsUpgrade { get; init; }

    /// <summary>For an upgrade, the request ID of the hold that becomes exclusive, or 0 for the first hold.</summary>
    public long UpgradedRequestId { get; init; }

    /// <summary>The token of the shared grant that this upgrade replaced, or 0 if it replaced none.</summary>
    public long UpgradedFrom { get; set; }

    /// <summary>
    /// For a granted upgrade, whether the replaced grant was upgradeable. That mode is restored if the upgrade is
    /// canceled.
    /// </summary>
    public bool WasUpgradeable { get; set; }

    /// <summary>
    /// Whether the session continues other work during this wait, in which case the wait cannot be part of a deadlock.
    /// </summary>
    public bool IsConcurrent { get; init; }

    /// <summary>
    /// Whether the session can cache the lock while it is unused. The session is asked to release it as soon as another
    /// session requests it.
    /// </summary>
    public bool IsKept { get; set; }

    /// <summary>The parts in request order. After the grant, only the parts that are still held.</summary>
    public List<ClaimPart> Parts { get; } = new(1);

    /// <summary>The reservation of a claim that waits for several resources, or null for any other claim.</summary>
    public Reservation? Reservation { get; set; }

    /// <summary>The log time at which the claim was queued, or at which it was granted.</summary>
    public long SinceUs { get; set; }

    /// <summary>
    /// The wall-clock time of the grant for display, or 0 if the claim is waiting or no time was recorded.
    /// </summary>
    public long GrantedUnixMs { get; set; }

    /// <summary>The index of the entry that granted the claim, or 0 while it is waiting.</summary>
    public long Token { get; set; }

    public bool IsHolding => Token != 0;

    /// <summary>
    /// Returns whether a token refers to this claim. A token of 0 matches any claim. The token before an upgrade also
    /// matches, because the client may have missed the upgrade's response.
    /// </summary>
    public bool IsKnownBy(long token) => token == 0 || token == Token || (UpgradedFrom != 0 && token == UpgradedFrom);

    /// <summary>The claim's node in the session's list of waits or holdings.</summary>
    public LinkedListNode<Claim> InSession { get; }
}

/// <summary>The terms of a lease.</summary>
/// <param name="Nonce">
/// The nonce that identifies retries of the acquire, or <see langword="null"/> if it had none.
/// </param>
/// <param name="Owner">The owner as of the last renewal.</param>
internal sealed record LeaseTerms(long TtlUs, UInt128? Nonce, Principal Owner);
