using static Coordinator.Client.Machine.MachineClock;

namespace Coordinator.Client.Machine;

/// <summary>
/// Tracks the deadlines of grants that end before their session. The cluster measures a maximum hold from the grant in
/// log time. The client measures it from a moment that is no later than the grant, so that its own deadline comes first
/// (rule 13).
/// </summary>
internal sealed class HoldDeadlines(MachineOptions options, MachineClock clock)
{
    // If a grant arrives within 1/PromptGrantParts of the maximum hold, the hold is measured from the time the request
    // was sent.
    private const int PromptGrantParts = 10;

    // Grants that have their own maximum hold, or that reentered a grant with one.
    private readonly TimerHeap<Holding> _timers = new();

    public TimeSpan NextDue => _timers.NextDue;

    public Holding? TakeDue() => _timers.TakeDue(clock.Monotonic);

    public void Remove(Holding holding) => _timers.Remove(holding);

    /// <summary>
    /// Returns whether measuring from the time the request was sent would lose too much of the maximum hold.
    /// </summary>
    public bool IsLate(ClientInstant sent, TimeSpan maxHold) =>
        maxHold > TimeSpan.Zero && clock.Now.Since(sent) > maxHold / PromptGrantParts;

    /// <summary>
    /// Whether at least half of the hold remains if it counts from the sending. A measurement takes two more round
    /// trips. It either ends within that half, or would leave the caller less than that half.
    /// </summary>
    public bool IsHalfLeft(ClientInstant sent, TimeSpan maxHold) => clock.Now.Since(sent) <= options.HoldValidity(maxHold) / 2;

    /// <summary>
    /// Applies a measurement. A deadline that the caller already has is certain too, so it never moves back.
    /// </summary>
    public void SetMeasured(Holding holding, ClientInstant from, TimeSpan remaining)
    {
        // After a jump of the wall clock, only the measurement is reliable.
        SessionLifetime? known = holding is { Unmeasured: null, Lifetime: { } lifetime } && lifetime.JumpSeenAt == TimeSpan.MinValue ? lifetime : null;
        Set(holding, from, remaining);
        if (known?.Remaining(clock.Now) > holding.Lifetime!.Remaining(clock.Now))
            Set(holding, known);
    }

    public void Set(Holding holding, ClientInstant from, TimeSpan maxHold)
    {
        if (maxHold <= TimeSpan.Zero)
            return;
        TimeSpan validity = options.HoldValidity(maxHold);
        Set(holding, holding.Lifetime?.RenewedAt(from, validity) ?? options.LifetimeFrom(from, validity));
    }

    /// <summary>Sets the lifetime of a grant and arms its timer.</summary>
    /// <param name="lifetime">The lifetime, or <see langword="null"/> if the grant has no maximum hold.</param>
    public void Set(Holding holding, SessionLifetime? lifetime)
    {
        if (lifetime is null)
            return;
        holding.Lifetime = lifetime;
        SetTimer(holding);
    }

    /// <summary>Replaces the deadline of a shared grant with the deadline of its granted upgrade.</summary>
    public void Replace(Holding holding, ClientInstant sent)
    {
        holding.GiveBackAt = TimeSpan.MaxValue;
        if (holding.Request.MaxHold == TimeSpan.Zero)
        {
            holding.Lifetime = null;
            Remove(holding);
        }
        Set(holding, sent, holding.Request.MaxHold);
    }

    /// <summary>
    /// Schedules the client to release the grant after <paramref name="maxHold"/>, even if the cluster would allow a
    /// longer hold.
    /// </summary>
    public void GiveBackAfter(Holding holding, TimeSpan maxHold)
    {
        holding.GiveBackAt = clock.Monotonic + maxHold;
        SetTimer(holding);
    }

    /// <summary>Recomputes all timers, because the wall clock might have diverged from the monotonic clock.</summary>
    public void SetTimersAnew()
    {
        foreach (Holding holding in _timers.ToArray())
            SetTimer(holding);
    }

    public void SetTimer(Holding holding)
    {
        TimeSpan due = holding.GiveBackAt;
        if (holding.Lifetime is { } lifetime)
        {
            due = Earlier(due, clock.Monotonic + lifetime.LossDueIn(clock.Now));
            // Another thread might have seen the jump just after this input's time. Arming the timer for the current
            // time would then make it fire forever.
            if (holding.MeasuredAt < lifetime.JumpSeenAt)
                due = Earlier(due, lifetime.JumpSeenAt);
        }
        _timers.Arm(holding, due);
    }
}
