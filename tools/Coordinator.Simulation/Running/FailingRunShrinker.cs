using Coordinator.Simulation.Bugs;
using Coordinator.Simulation.Cluster;
using Coordinator.Simulation.Engine;
using Coordinator.Simulation.Faults;

namespace Coordinator.Simulation.Running;

/// <summary>
/// Searches for a smaller run of a failing seed, with fewer faults, fewer clients, a reliable network or a shorter
/// duration.
/// </summary>
/// <remarks>A smaller run is accepted only if it violates the same invariant as the seed's full run.</remarks>
internal sealed class FailingRunShrinker(ulong seed, PlantedBug bug, long maxRuns)
{
    /// <summary>The smallest reduction in duration that is worth another run.</summary>
    private const long UntilStepMs = 100;

    private RetainedFaultsAndClients _best = RetainedFaultsAndClients.None;
    private InvariantViolationException? _violation;

    public long Runs { get; private set; }

    /// <summary>Shrinks the seed's run.</summary>
    /// <returns>The smallest failing run that was found, or <see langword="null"/> if the seed's run passes.</returns>
    public MinimalFailingRun? Shrink()
    {
        if (Violation(_best) is not { } whole)
            return null;
        _violation = whole;
        (Scenario scenario, IReadOnlyList<PlannedFault> plan) = SimulationRun.Plan(seed);
        RetainedFaultsAndClients before;
        TryEndAtViolation(scenario, plan);
        DropKinds(plan);
        do
        {
            before = _best;
            DropFaults();
            DropClients(scenario);
            Try(_best with { IsNetworkReliable = true });
            EndEarlier(scenario);
        }
        while (_best != before && Runs < maxRuns);
        return new MinimalFailingRun(scenario, plan, whole, _best, _violation, Runs);
    }

    private InvariantViolationException? Violation(RetainedFaultsAndClients reduction)
    {
        Runs++;
        try
        {
            SimulationRun.Run(seed, bug, reduction: reduction);
            return null;
        }
        catch (InvariantViolationException violation)
        {
            return violation;
        }
    }

    private bool Try(RetainedFaultsAndClients smaller)
    {
        if (smaller == _best || Runs >= maxRuns || Violation(smaller) is not { } violation
            || violation.Invariant != _violation!.Invariant)
        {
            return false;
        }

        _best = smaller;
        _violation = violation;
        return true;
    }

    /// <summary>
    /// Ends the run at the time of the violation. Faults planned for later never occurred, so removing them does not
    /// change the run.
    /// </summary>
    private void TryEndAtViolation(Scenario scenario, IReadOnlyList<PlannedFault> plan)
    {
        long endUs = Math.Min(_violation!.AtUs, scenario.SafetyUs);
        Try(_best with
        {
            Faults = [.. plan.Where(fault => fault.AtUs <= endUs).Select(fault => fault.Number)],
            UntilMs = (endUs / 1_000) + 1,
        });
        if (_best.Faults is null)
            _best = _best with { Faults = [.. plan.Select(fault => fault.Number)] };
    }

    private void DropKinds(IReadOnlyList<PlannedFault> plan)
    {
        PlannedFault[] kept = [.. RetainedFaultsAndClients.None.Of(plan).Where(fault => _best.Faults!.Contains(fault.Number))];
        FaultKind[] kinds = [.. kept.Select(fault => fault.Kind).Distinct()];
        DeltaDebuggingShrinker.Minimize(kinds, some => Try(_best with
        {
            Faults = [.. kept.Where(fault => some.Contains(fault.Kind)).Select(fault => fault.Number)],
        }));
    }

    private void DropFaults() => DeltaDebuggingShrinker.Minimize(_best.Faults!, some => Try(_best with { Faults = some }));

    /// <summary>
    /// Removes as many clients as possible while the run still fails. At least one client remains, because otherwise
    /// there are no requests to serve.
    /// </summary>
    private void DropClients(Scenario scenario) => DeltaDebuggingShrinker.Minimize(
        _best.Clients ?? [.. Enumerable.Range(0, scenario.Clients)],
        some => some.Count > 0 && Try(_best with { Clients = some }));

    private void EndEarlier(Scenario scenario)
    {
        long lowMs = 0;
        long highMs = _best.UntilMs ?? scenario.SafetyUs / 1_000;
        while (highMs - lowMs > UntilStepMs)
        {
            long middleMs = (lowMs + highMs) / 2;
            if (Try(_best with { UntilMs = middleMs }))
                highMs = middleMs;
            else
                lowMs = middleMs;
        }
    }
}
