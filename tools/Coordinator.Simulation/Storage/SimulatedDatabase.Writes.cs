using Coordinator.Replica.Storage;
using Coordinator.Simulation.Engine;

namespace Coordinator.Simulation.Storage;

internal sealed partial class SimulatedDatabase
{
    private enum PlannedWriteOutcome
    {
        Normal,
        Failed,
        UnknownNotExecuted,
        UnknownExecuted,
        UnknownLate,
    }

    public void Write(PeerWrite write, Action<WriteOutcome> reply)
    {
        if (SimulatedWriteValidator.Problem(write) is { } problem)
            throw new InvariantViolationException("well-formed writes", $"write {write.WriteSeq} of peer {write.Key}: {problem}");
        if (Plants.AcknowledgesEarly)
            Respond(reply, WriteOutcome.Committed, 0);
        bool losesTailReplacement = ReplacesTail(write) && random.Chance(Faults.TailReplacementLostChance);
        PlannedWriteOutcome fate = !IsUp ? PlannedWriteOutcome.Failed : losesTailReplacement ? PlannedWriteOutcome.UnknownNotExecuted : DrawFate();
        long sentDelay = losesTailReplacement ? random.Between(50_000, 2_000_000) : Delay();
        if (losesTailReplacement)
            happenings.Count(CoverageEvent.TailReplacementLost);
        long generation = _generation;
        switch (fate)
        {
            case PlannedWriteOutcome.Failed:
                happenings.Count(CoverageEvent.WriteFailed);
                Respond(reply, WriteOutcome.Failed, sentDelay);
                break;
            case PlannedWriteOutcome.UnknownNotExecuted:
                happenings.Count(CoverageEvent.WriteUnknownNotExecuted);
                Respond(reply, WriteOutcome.Unknown, sentDelay);
                break;
            case PlannedWriteOutcome.UnknownLate:
                happenings.Count(CoverageEvent.WriteUnknownLate);
                Respond(reply, WriteOutcome.Unknown, sentDelay);
                // The write stays in a server buffer and executes after its client has given up.
                Later(sentDelay + random.Skewed(Faults.LateMinUs, Faults.LateMaxUs), () => Begin(write, generation, LateOutcome));
                break;
            case PlannedWriteOutcome.UnknownExecuted:
                happenings.Count(CoverageEvent.WriteUnknownExecuted);
                Later(sentDelay, () => Begin(write, generation, _ => Respond(reply, WriteOutcome.Unknown, Delay())));
                break;
            default:
                Later(sentDelay, () => Begin(write, generation, outcome => Respond(reply, outcome, Delay())));
                break;
        }
    }

    private bool ReplacesTail(PeerWrite write) =>
        Find(write.Key) is { } row && write.Entries.Count > 0 && write.Entries[0].Index <= row.LastIndex;

    private PlannedWriteOutcome DrawFate()
    {
        double x = random.Fraction();
        return (x -= Faults.FailedChance) < 0 ? PlannedWriteOutcome.Failed
            : (x -= Faults.UnknownNotExecutedChance) < 0 ? PlannedWriteOutcome.UnknownNotExecuted
            : (x -= Faults.UnknownExecutedChance) < 0 ? PlannedWriteOutcome.UnknownExecuted
            : x - Faults.UnknownLateChance < 0 ? PlannedWriteOutcome.UnknownLate
            : PlannedWriteOutcome.Normal;
    }

    private void LateOutcome(WriteOutcome outcome)
    {
        if (outcome == WriteOutcome.Committed)
            happenings.Count(CoverageEvent.LateWriteLanded);
        else if (outcome == WriteOutcome.Fenced)
            happenings.Count(CoverageEvent.LateWriteFenced);
    }

    /// <summary>
    /// Starts the write statement, which locks and checks the row, or skips the row if it is already locked (safety
    /// rule 3).
    /// </summary>
    private void Begin(PeerWrite write, long generation, Action<WriteOutcome> ended)
    {
        if (generation != _generation || !IsUp)
        {
            ended(WriteOutcome.Unknown);
            return;
        }
        if (Find(write.Key) is not { } row)
        {
            trace.Add($"db {Name}: write {write.Epoch}.{write.WriteSeq} of {write.Key} found no row");
            ended(WriteOutcome.Missing);
            return;
        }
        bool admitted = Admits(row, write);
        if (row.LockedUntilUs >= events.NowUs && !(Plants.FenceWithoutRowLock && admitted))
        {
            happenings.Count(CoverageEvent.WriteBusy);
            trace.Add($"db {Name}: write {write.Epoch}.{write.WriteSeq} of {write.Key} found its row locked");
            ended(WriteOutcome.Busy);
            return;
        }
        if (!admitted)
        {
            if (row.Epoch == write.Epoch && row.WriteSeq == write.WriteSeq - 1)
                Rejecting?.Invoke(row, write);
            if (Plants.InsertsWithoutUpdate)
                row.Log.AddRange(write.Entries.Where(entry => entry.Index > row.LastIndex && write.Entries[0].Index <= row.LastIndex + 1).ToArray());
            happenings.Count(CoverageEvent.WriteFenced);
            trace.Add($"db {Name}: write {write.Epoch}.{write.WriteSeq} of {write.Key} fenced by {row.Epoch}.{row.WriteSeq}");
            ended(WriteOutcome.Fenced);
            return;
        }
        long commitDelay = Delay() + random.Between(Faults.CommitMinUs, Faults.CommitMaxUs);
        if (!Plants.FenceWithoutRowLock)
            row.LockedUntilUs = events.NowUs + commitDelay;
        events.After(commitDelay, () => Commit(write, generation, ended));
    }

    private void Commit(PeerWrite write, long generation, Action<WriteOutcome> ended)
    {
        if (generation != _generation || Find(write.Key) is not { } row)
        {
            ended(WriteOutcome.Unknown);
            return;
        }
        OnWriteCommitted?.Invoke(row, write);
        SimulatedFencedWrite.Apply(row, write, Plants);
        Moment = Moment with { Lsn = Moment.Lsn + 1 };
        happenings.Count(CoverageEvent.WriteLanded);
        trace.Add($"db {Name}: write {write.Epoch}.{write.WriteSeq} of {write.Key} landed: "
            + $"{write.HardState.Term}/{write.HardState.Vote}/{write.HardState.Commit}, {write.Entries.Count} entries, "
            + $"last {row.LastIndex}{(write.Snapshot is { } snapshot ? $", snapshot {snapshot.Index}" : "")}"
            + $"{(write.ReplaceLog ? ", log replaced" : "")}{(write.CompactThrough > 0 ? $", compacted through {write.CompactThrough}" : "")}");
        ended(WriteOutcome.Committed);
    }

    private bool Admits(SimulatedPeerRow row, PeerWrite write) => Plants.FenceWithoutWriteSeq
        ? row.Epoch == write.Epoch
        : SimulatedFencedWrite.Admits(row, write);

    private void Respond(Action<WriteOutcome> reply, WriteOutcome outcome, long delayUs)
    {
        WriteOutcome reported = Plants.UnknownIsCommitted && outcome == WriteOutcome.Unknown ? WriteOutcome.Committed : outcome;
        Later(delayUs, () => reply(reported));
    }
}
