using Coordinator.Simulation.Clients;
using Coordinator.Simulation.Cluster;
using Coordinator.Simulation.Engine;

namespace Coordinator.Simulation.Partitions;

/// <summary>An instance of a partitioned service that occasionally dies or stops, and is then replaced.</summary>
internal sealed class SimulatedPartitionHost(SimulatedWorld world, int number, NodeClock clock, Prng random) : SimulatedClient(number, clock)
{
    private int _starts;
    private bool _isResting;

    public SimulatedPartitionMember Process { get; private set; } = null!;

    public override bool IsIdle => Process.IsKilled;

    public override void Start()
    {
        SimulatedPartitionMember process = Process = new SimulatedPartitionMember(world, Number, $"i{Number}-{++_starts}", random.Fork(), Start);
        if (_isResting)
        {
            process.StopNewWork();
            return;
        }
        world.Events.After(random.Between(2_000, 40_000) * 1_000, () =>
        {
            if (process != Process || _isResting)
                return;
            if (random.Chance(0.5))
                Kill();
            else
                process.Stop();
        });
    }

    public override void StopNewWork()
    {
        _isResting = true;
        Process.StopNewWork();
    }

    public override void Drain() => Process.Kill();

    public override void Kill()
    {
        if (_isResting)
            return;
        world.Trace.Add($"member {Process.Id}: dies");
        Process.Kill();
        Start();
    }

    public override string Describe() => $"member {Process.Id} with [{string.Join(' ', Process.Working)}]";
}
