using Coordinator.Contracts;
using Coordinator.Simulation.Bugs;
using Coordinator.Simulation.Engine;
using Coordinator.Simulation.Running;
using Coordinator.Simulation.Work;

namespace Coordinator.Tests.Simulation;

/// <summary>Tests the judge of work, and runs the seeds that use it.</summary>
public sealed class WorkSimulationTests
{
    private const int Seeds = 80;

    private readonly List<PermittedOverlap> _counted = [];
    private readonly WorkJudge _judge;

    public WorkSimulationTests() => _judge = new WorkJudge(_counted.Add);

    [Fact]
    [Trait("Category", "Slow")]
    public void Every_kind_of_grant_outlasts_its_loss_and_every_exception_occurs()
    {
        CoverageCounter total = new();
        for (ulong seed = WorkSimulation.FirstSeed; seed < WorkSimulation.FirstSeed + Seeds; seed++)
        {
            Exception? violation = Record.Exception(() => total.Add(SimulationRun.Run(seed, PlantedBug.None).Happenings));
            Assert.True(violation is null, $"To replay the run, start the simulator with --seed {seed} --trace. {violation}");
        }

        Assert.All(CoverageCounter.OfWork, happening => Assert.NotEqual(0, total[happening]));
    }

    [Fact]
    public void A_seed_produces_the_same_trace_twice()
    {
        using StringWriter output = new();
        Assert.True(SeedRunner.RunMany(WorkSimulation.FirstSeed, count: 1, twice: true, output) == 0, output.ToString());
    }

    [Fact]
    public void An_exception_of_the_later_grant_does_not_excuse_the_earlier_work()
    {
        Assert.Null(_judge.Begin(Permit(token: 2, limit: 1, PermittedOverlap.HolderPaused)));

        Assert.NotNull(_judge.Begin(Permit(token: 1, limit: 1)));
        Assert.Empty(_counted);
    }

    [Fact]
    public void An_exception_frees_only_its_own_permits_and_is_counted_once()
    {
        Assert.Null(_judge.Begin(Permit(token: 1, limit: 2, PermittedOverlap.ForcedRelease)));
        Assert.Null(_judge.Begin(Permit(token: 2, limit: 2)));
        Assert.Empty(_counted);

        Assert.Null(_judge.Begin(Permit(token: 3, limit: 2)));
        Assert.NotNull(_judge.Begin(Permit(token: 4, limit: 2)));
        Assert.Equal([PermittedOverlap.ForcedRelease], _counted);
    }

    private static ProtectedWork Permit(long token, int limit, PermittedOverlap? exception = null) =>
        new("holder", HoldingKind.Semaphore, "name", token) { Limit = limit, FindException = () => exception };
}
