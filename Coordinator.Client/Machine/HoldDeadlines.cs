using static Coordinator.Client.Machine.MachineClock;

namespace Coordinator.Client.Machine;

/// <summary>
/// When holdings end that do so before their session. A maximum hold counts from the grant in log time; the client counts from a
/// moment that is certainly not after it, so that its own deadline comes first (rule 13).
/// </summary>
internal sealed class HoldDeadlines(MachineOptions options, MachineClock clock)
{
    // A grant that came this soon after its request is counted from the sending: that costs at most this part of the hold.
    private const int PromptGrantParts = 10;

    // With a maximum, or with what an entered one has left of it.
    private readonly TimerHeap<Holding> _timers = new();

    public TimeSpan NextDue => _timers.NextDue;

    public Holding? TakeDue() => _timers.TakeDue(clock.Monotonic);

    public void Remove(Holding holding) => _timers.Remove(holding);

    /// <summary>Whether too much of the maximum is lost if it counts from the sending.</summary>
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
        // After a jump of the wall clock, only the measurement is certain.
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

    /// <param name="lifetime">Null: it has no maximum.</param>
    public void Set(Holding holding, SessionLifetime? lifetime)
    {
        if (lifetime is null)
            return;
        holding.Lifetime = lifetime;
        SetTimer(holding);
    }

    /// <summary>An upgrade was granted: the end of what was upgraded is over with that.</summary>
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

    /// <summary>This client gives it back by then, whatever the cluster would allow.</summary>
    public void GiveBackAfter(Holding holding, TimeSpan maxHold)
    {
        holding.GiveBackAt = clock.Monotonic + maxHold;
        SetTimer(holding);
    }

    /// <summary>The wall clock may have gone another way than the monotonic one.</summary>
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
            // Another thread may have seen the jump a moment after this input. Asked before that, it would be due again and again, for ever.
            if (holding.MeasuredAt < lifetime.JumpSeenAt)
                due = Earlier(due, lifetime.JumpSeenAt);
        }
        _timers.Arm(holding, due);
    }
}
