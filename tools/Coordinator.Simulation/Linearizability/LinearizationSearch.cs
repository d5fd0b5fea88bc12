namespace Coordinator.Simulation.Linearizability;

/// <summary>
/// Searches for a legal order of one key's operations. It uses Wing and Gong's depth-first search with Lowe's
/// memoization, which skips any combination of placed operations and state that was already visited.
/// </summary>
/// <remarks>
/// <c>placed</c>, <c>timeline</c>, <c>ranks</c> and <c>top</c> always describe the same operations. An instance runs
/// once, and its result depends only on its arguments.
/// </remarks>
internal sealed class LinearizationSearch<TInput, TOutput, TState>
    where TInput : class
    where TOutput : class
{
    private readonly SequentialModel<TInput, TOutput, TState> model;
    private readonly HistoryOperation<TInput, TOutput>[] known;
    private readonly HistoryOperation<TInput, TOutput>[] unknown;
    private readonly int[] twinBefore;
    private readonly OperationTimeline timeline;
    private readonly OperationRankTracker ranks;
    private readonly LinearizedOperationSet placed;
    private readonly HashSet<(LinearizedOperationSet.Fingerprint, TState)> tried = [];
    private readonly long maxSteps;
    private long steps;
    private Placement? top;
    private Placement? furthestTop;
    private int furthest = -1;

    public LinearizationSearch(
        SequentialModel<TInput, TOutput, TState> model, IReadOnlyList<HistoryOperation<TInput, TOutput>> operations, long maxSteps)
    {
        this.model = model;
        this.maxSteps = maxSteps;
        known = operations.Where(o => o.OutcomeIsKnown).ToArray();
        unknown = operations.Where(o => !o.OutcomeIsKnown).ToArray();
        twinBefore = TwinsBefore(unknown);
        timeline = new OperationTimeline(known.Select(o => (o.Invocation, o.Return)).ToArray());
        ranks = new OperationRankTracker(known.Select(o => model.RankOf(o.Input, o.Output)).ToArray());
        placed = new LinearizedOperationSet(known.Length, unknown.Length);
    }

    private sealed record Placement(Placement? Before, CandidateOperation Candidate, TState State);

    private enum Advance { Placed, Exhausted, OutOfSteps }

    private TState State => top is null ? model.Initial : top.State;

    public KeyLinearizabilityResult Run(string key)
    {
        CandidateOperation? after = null;
        // The search succeeds when all operations with a known outcome are placed. Any remaining operations with an
        // unknown outcome are assumed never to have taken effect.
        while (!timeline.IsEmpty)
        {
            switch (PlaceNext(after))
            {
                case Advance.Placed:
                    after = null;
                    break;
                case Advance.OutOfSteps:
                    return Result(key, LinearizabilityVerdict.Undecided);
                case Advance.Exhausted when top is null:
                    return Result(key, LinearizabilityVerdict.NotLinearizable);
                default:
                    after = TakeBack();
                    break;
            }
        }
        return Result(key, LinearizabilityVerdict.Linearizable);
    }

    private Advance PlaceNext(CandidateOperation? after)
    {
        int urgent = timeline.FirstToReturn;
        NoteProgress(known[urgent].Return);
        for (CandidateOperation? at = Next(after, urgent); at is { } candidate; at = Next(at, urgent))
        {
            if (++steps > maxSteps)
                return Advance.OutOfSteps;
            if (!candidate.OutcomeIsUnknown && !ranks.IsNext(candidate.Index))
                continue;
            HistoryOperation<TInput, TOutput> operation = Of(candidate);
            if (!model.TryStep(State, operation.Input, operation.Output, out TState state))
                continue;
            if (candidate.OutcomeIsUnknown && IsNeedless(state))
                continue;
            // Skip this candidate if the resulting state has a higher revision or token than an operation that is not
            // placed yet. That operation could then never be placed.
            if (model.RankOf(state) > ranks.Lowest)
                continue;
            placed.Add(candidate);
            if (tried.Add((placed.ToFingerprint(), state)))
            {
                if (!candidate.OutcomeIsUnknown)
                {
                    timeline.Lift(candidate.Index);
                    ranks.Add(candidate.Index);
                }
                top = new Placement(top, candidate, state);
                return Advance.Placed;
            }
            placed.Remove(candidate);
        }
        return Advance.Exhausted;
    }

    /// <summary>
    /// Returns whether the search can skip an operation with an unknown outcome because its resulting state permits no
    /// new operations. The resulting state is compared with each state since the last operation with a known outcome.
    /// </summary>
    private bool IsNeedless(TState state)
    {
        for (Placement? at = top; ; at = at.Before)
        {
            if (model.IsAsFree(at is null ? model.Initial : at.State, state))
                return true;
            if (at is not { Candidate.OutcomeIsUnknown: true })
                return false;
        }
    }

    private CandidateOperation TakeBack()
    {
        CandidateOperation candidate = top!.Candidate;
        placed.Remove(candidate);
        if (!candidate.OutcomeIsUnknown)
        {
            timeline.Unlift(candidate.Index);
            ranks.Remove(candidate.Index);
        }
        top = top.Before;
        return candidate;
    }

    /// <summary>
    /// Returns the next candidate. The operation that must return next is tried first, because it has to be placed
    /// before time can advance.
    /// </summary>
    private CandidateOperation? Next(CandidateOperation? after, int urgent)
    {
        if (after is null)
            return new CandidateOperation(false, urgent);
        if (after is { OutcomeIsUnknown: false, Index: var index })
        {
            int open = timeline.NextOpen(index == urgent ? -1 : index);
            if (open == urgent)
                open = timeline.NextOpen(open);
            if (open >= 0)
                return new CandidateOperation(false, open);
        }
        for (int i = after is { OutcomeIsUnknown: true } last ? last.Index + 1 : 0; i < unknown.Length; i++)
        {
            if (unknown[i].Invocation > known[urgent].Return)
                break;
            // If several operations with unknown outcomes have equal inputs, try only the earliest unplaced operation.
            // The earliest operation can be placed wherever a later one could.
            if (!placed.ContainsUnknown(i) && (twinBefore[i] < 0 || placed.ContainsUnknown(twinBefore[i])))
                return new CandidateOperation(true, i);
        }
        return null;
    }

    // Records the latest return event that the search has reached. The history before that event is the longest
    // linearizable prefix.
    private void NoteProgress(int mustReturn)
    {
        if (mustReturn <= furthest)
            return;
        furthest = mustReturn;
        furthestTop = top;
    }

    private KeyLinearizabilityResult Result(string key, LinearizabilityVerdict verdict)
    {
        List<LinearizedOperation> order = [];
        for (Placement? at = verdict == LinearizabilityVerdict.Linearizable ? top : furthestTop; at is not null; at = at.Before)
            order.Add(new(Of(at.Candidate).Id, Line(Of(at.Candidate)), Shorten(model.DescribeState(at.State))));
        order.Reverse();
        HashSet<int> ids = order.Select(o => o.Id).ToHashSet();
        List<LinearizedOperation> stuck = verdict == LinearizabilityVerdict.Linearizable ? [] : known.Concat(unknown)
            .Where(o => o.Invocation < furthest && !ids.Contains(o.Id))
            .OrderBy(o => o.Return).ThenBy(o => o.Invocation)
            .Select(o => new LinearizedOperation(o.Id, Line(o), "")).ToList();
        return new KeyLinearizabilityResult(key, verdict, known.Length + unknown.Length, steps, order, stuck);
    }

    private HistoryOperation<TInput, TOutput> Of(CandidateOperation candidate) =>
        candidate.OutcomeIsUnknown ? unknown[candidate.Index] : known[candidate.Index];

    private string Line(HistoryOperation<TInput, TOutput> operation) =>
        $"[{operation.InvokedUs,10} {operation.ReturnedUs?.ToString() ?? "…",10}] " +
        $"client {operation.Client,-3} {Shorten(model.Describe(operation.Input, operation.Output))}";

    private static string Shorten(string text) => text.Length <= 100 ? text : $"{text[..40]}…{text[^59..]}";

    private static int[] TwinsBefore(HistoryOperation<TInput, TOutput>[] unknown)
    {
        Dictionary<TInput, int> last = [];
        int[] twins = new int[unknown.Length];
        for (int i = 0; i < unknown.Length; i++)
        {
            twins[i] = last.GetValueOrDefault(unknown[i].Input, -1);
            last[unknown[i].Input] = i;
        }
        return twins;
    }
}
