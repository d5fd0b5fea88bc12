using System.Diagnostics;
using Orleans;
using Orleans.Runtime;
using Orleans.Runtime.Placement;

namespace Coordinator.Tests.Orleans.Singletons;

/// <summary>Records each step of work that the grains of one application perform, in order.</summary>
public sealed class SingletonWorkLog
{
    private readonly long _startedAt = Stopwatch.GetTimestamp();
    private readonly List<WorkStep> _steps = [];

    public void Record(Grain grain, long token)
    {
        object? placementHint = RequestContext.Get(IPlacementDirector.PlacementHintKey);
        lock (_steps)
            _steps.Add(new WorkStep(grain, token, Stopwatch.GetTimestamp(), placementHint));
    }

    internal WorkStep[] Of(Type grain)
    {
        lock (_steps)
            return [.. _steps.Where(step => step.Grain == grain)];
    }

    internal WorkStep? Last(Type grain) => Of(grain).MaxBy(step => (step.Token, step.At));

    internal TimeSpan IdleTime(Type grain) => Stopwatch.GetElapsedTime(Of(grain).LastOrDefault()?.At ?? _startedAt);

    /// <summary>Asserts that an activation finishes at most one step after a later activation has started.</summary>
    internal void AssertNoOverlap(Type grain)
    {
        long newest = 0;
        HashSet<long> finished = [];
        foreach (WorkStep step in Of(grain))
        {
            newest = Math.Max(newest, step.Token);
            Assert.True(step.Token == newest || finished.Add(step.Token), $"{grain.Name} continued with token {step.Token} after token {newest} had started.");
        }
    }
}

/// <param name="PlacementHint">The hint that the calls of this step would pass to other grains.</param>
internal sealed record WorkStep(Grain Instance, long Token, long At, object? PlacementHint)
{
    public Type Grain => Instance.GetType();

    public IGrainContext Activation => Instance.GrainContext;

    public SiloAddress Silo => Activation.Address.SiloAddress!;
}
