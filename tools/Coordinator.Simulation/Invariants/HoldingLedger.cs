using Coordinator.Contracts;
using Coordinator.Replica.State;

namespace Coordinator.Simulation.Invariants;

/// <summary>
/// Who holds and who waits, read from the results of the entries alone, in the plainest way there is: a second opinion
/// on the replicated state, not a copy of it.
/// </summary>
internal sealed partial class HoldingLedger
{
    private readonly SortedDictionary<(HoldingKind Kind, string Name), HoldingView> _views = new(ByName);
    private readonly HashSet<long> _sessions = [];
    private readonly HashSet<(long Session, long Request)> _executed = [];
    private long _index;

    private static readonly Comparer<(HoldingKind Kind, string Name)> ByName = Comparer<(HoldingKind Kind, string Name)>.Create(
        (x, y) => x.Kind != y.Kind ? x.Kind.CompareTo(y.Kind) : string.CompareOrdinal(x.Name, y.Name));

    public IEnumerable<HoldingView> Views => _views.Values;

    public IEnumerable<ObservedClaim> Held => _views.Values.SelectMany(view => view.Holders);

    public IEnumerable<ObservedClaim> Waiting => _views.Values.SelectMany(view => view.Waiting);

    public int Sessions => _sessions.Count;

    /// <summary>The group's feature level.</summary>
    public required int Level { get; set; }

    private bool AreHoldsApart => Level >= FeatureLevels.HoldsApart;

    private bool AreHoldTimesApart => Level >= FeatureLevels.HoldTimesApart;

    public long LogTimeUs { get; private set; }

    /// <summary>The log time before the current entry.</summary>
    public long PreviousLogTimeUs { get; private set; }

    /// <summary>Told of each grant before the ledger takes it over.</summary>
    public Action<ObservedClaim>? Granting { get; set; }

    /// <summary>Told of each place in line, once it is taken; and of each that was refused as a deadlock, as if it were.</summary>
    public Action<ObservedClaim, bool>? Waits { get; set; }

    /// <summary>Told of each wait that ended without a grant, and of each holding that ended.</summary>
    public Action<ObservedClaim>? Ended { get; set; }

    /// <summary>Told of each holding that is over by its time, or by that of all that is left of its holds.</summary>
    public Action<ObservedClaim>? RanOut { get; set; }

    /// <summary>Returns whether rule 20 lets other requests pass the waiter under some conditions.</summary>
    public bool CanBePassed(ObservedClaim waiter) => waiter.IsOneOfSeveral && Level >= FeatureLevels.YieldingReservations;

    public bool IsAlive(long session) => _sessions.Contains(session);

    /// <summary>Whether this request had been executed by an earlier entry.</summary>
    public bool HasExecuted(long session, long request) => _executed.Contains((session, request));

    public HoldingView View(HoldingKind kind, string name)
    {
        if (!_views.TryGetValue((kind, name), out HoldingView? view))
            _views.Add((kind, name), view = new HoldingView(kind, name));
        return view;
    }

    /// <summary>The views move with the entry.</summary>
    public void Follow(long index, long stampUs, Command? command, CommandResult result, ApplyEffects effects)
    {
        _index = index;
        PreviousLogTimeUs = LogTimeUs;
        LogTimeUs = Math.Max(LogTimeUs, stampUs);
        foreach (HoldingEnded ended in effects.HoldingsEnded.Where(ended => ended.Reason != HoldingEndReason.Forced))
            End(ended);
        foreach (EndedSession ended in effects.SessionsEnded)
            EndSession(ended);
        // What the stamp made due ends before the command; queues are served after it (rule 10).
        foreach (WaitEnded ended in effects.WaitsEnded)
        {
            if (ended.Result.Outcome != Outcome.Granted)
                EndWait(ended);
        }
        foreach (HoldingEnded ended in effects.HoldingsEnded.Where(ended => ended.Reason == HoldingEndReason.Forced))
            End(ended);
        if (command is not null)
            Execute(command, result, effects);
        foreach (WaitEnded ended in effects.WaitsEnded)
        {
            if (ended.Result.Outcome == Outcome.Granted)
                EndWait(ended);
        }
        foreach (HoldingView view in _views.Values)
            view.HeirSessionId = 0;
    }

    private void EndSession(EndedSession ended)
    {
        _sessions.Remove(ended.SessionId);
        foreach (HoldingView view in _views.Values)
            view.Waiting.RemoveAll(waiter => waiter.SessionId == ended.SessionId);
        foreach (ObservedClaim held in Held.Where(held => held.SessionId == ended.SessionId).ToList())
        {
            if (ended.Reason == SessionEndReason.Expired)
                KeepOut(held);
            ReleaseUsed(held);
        }
    }

    private void KeepOut(ObservedClaim held)
    {
        if (held.LockDelayUs > 0)
            held.View.KeptOutUntilUs = Math.Max(held.View.KeptOutUntilUs, LogTimeUs + held.LockDelayUs);
    }

    private void End(in HoldingEnded ended)
    {
        HoldingEnded what = ended;
        ObservedClaim? held = View(ended.Kind, ended.Name).Holders.Find(
            holder => holder.WaitIndex == what.EntryIndex && holder.Token == what.Token);
        if (held is null)
            throw new Engine.InvariantViolation("holdings end once", $"entry {_index} ends {ended}, which nobody holds");
        if (ended.Reason != HoldingEndReason.Forced)
            RanOut?.Invoke(held);
        if (ended.Reason == HoldingEndReason.LeaseExpired)
            KeepOut(held);
        if (ended.Reason == HoldingEndReason.Forced)
            Release(held);
        else
            ReleaseUsed(held);
    }

    private void EndWait(WaitEnded ended)
    {
        List<ObservedClaim> waiting = [.. Waiting.Where(waiter => waiter.WaitIndex == ended.EntryIndex)];
        if (ended.Result.Outcome == Outcome.Granted)
        {
            Grant(waiting, ended.Result);
            return;
        }
        foreach (ObservedClaim waiter in waiting)
        {
            waiter.View.Waiting.Remove(waiter);
            Ended?.Invoke(waiter);
        }
    }

    /// <summary>All at once, or the entry has broken its word (rule 20).</summary>
    private void Grant(List<ObservedClaim> claim, CommandResult result)
    {
        foreach (ObservedClaim part in claim)
        {
            part.Token = result.Token;
            part.Floor = part.Position == 0 ? result.Floor : result.AlsoFloors[part.Position - 1];
            if (part.IsUpgrade && part.View.Holders.Find(held => held.SessionId == part.SessionId) is { } shared)
            {
                part.WasUpgradeable = shared.IsUpgradeable;
                part.View.Holders.Remove(shared);
                List<(long Request, bool IsShared, long EndsUs)> holds = [.. shared.Entered];
                if (!shared.IsOwnOver)
                    holds.Insert(0, (shared.RequestId, true, shared.OwnEndsUs));
                int upgraded = AreHoldsApart && part.UpgradedRequestId != 0 ? holds.FindIndex(one => one.Request == part.UpgradedRequestId) : 0;
                holds.RemoveAt(Math.Max(upgraded, 0));
                part.Entered.AddRange(holds.Select(one => (one.Request, true, AreHoldTimesApart ? one.EndsUs : EndOf(part.MaxHoldUs))));
                if (AreHoldsApart)
                    part.LockDelayUs = Math.Max(part.LockDelayUs, shared.LockDelayUs);
            }
            part.IsKept = result.Kept;
            part.SinceUs = LogTimeUs;
            part.OwnEndsUs = EndOf(part.MaxHoldUs);
            part.SetEnd();
            Granting?.Invoke(part);
        }
        foreach (ObservedClaim part in claim)
        {
            part.View.Waiting.Remove(part);
            part.View.Holders.Add(part);
            part.View.LastToken = part.Token;
            part.View.NoteHolders(_index);
        }
    }

    private long EndOf(long maxHoldUs) => maxHoldUs == 0 ? long.MaxValue : LogTimeUs + maxHoldUs;

    /// <summary>Somebody has had it: it is kept from everybody for the rest of its least time.</summary>
    private void ReleaseUsed(ObservedClaim held)
    {
        if (held.AtLeastUs > 0)
            held.View.KeptOutUntilUs = Math.Max(held.View.KeptOutUntilUs, held.SinceUs + held.AtLeastUs);
        Release(held);
    }

    private void Release(ObservedClaim held)
    {
        held.View.Holders.Remove(held);
        held.View.NoteHolders(_index);
        if (!Held.Any(other => other.WaitIndex == held.WaitIndex))
            Ended?.Invoke(held);
    }
}
