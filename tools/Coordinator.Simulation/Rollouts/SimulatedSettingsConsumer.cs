using Coordinator.Contracts;
using Coordinator.Simulation.Clients;
using Coordinator.Simulation.Cluster;
using Coordinator.Simulation.Engine;

namespace Coordinator.Simulation.Rollouts;

/// <summary>
/// Runs one simulated application instance that reads settings. Its process dies occasionally, and is then either
/// restarted with its cached settings or replaced by a new instance.
/// </summary>
internal sealed class SimulatedSettingsConsumer(SimulatedWorld world, int number, NodeClock clock, Prng random) : SimulatedClient(number, clock)
{
    private AsyncClientStateMachineAdapter _client = null!;
    private bool _isResting;

    public SimulatedApplicationProcess Process { get; private set; } = null!;

    public override bool IsIdle => _client.Process.IsKilled;

    public override void Start() => Start(random.Pick(RolloutWorkload.Prefixes), [.. RolloutWorkload.Labels.Where(_ => random.Chance(0.5))], copy: null);

    public override void StopNewWork() => _isResting = Process.IsQuick = true;

    public override void Drain() => _client.Kill();

    public override void Kill()
    {
        if (_isResting)
            return;
        world.Trace.Add($"instance {Number}: dies");
        _client.Kill();
        if (random.Chance(0.3))
            Start();
        else
            Start(Process.Prefix, Process.Labels, Process.Copy);
    }

    public override string Describe() => $"an instance of {Process.Prefix}";

    /// <summary>Returns the instance's report, or <see langword="null"/> if it has not started.</summary>
    public InstanceSummary? Report(string draft) => Process.Settings is null ? null : new InstanceSummary
    {
        Prefix = Process.Prefix,
        Count = 1,
        Names = { $"i{Number}" },
        Checked = Process.Report().Checked.FirstOrDefault(verdict => verdict.Id == draft),
    };

    private void Start(string prefix, IReadOnlyList<string> labels, InstanceSettingsCache? copy)
    {
        _client = new AsyncClientStateMachineAdapter(world, Number, random.Fork());
        Process = new SimulatedApplicationProcess(world, _client, $"instance {Number}", prefix, labels, random.Fork()) { Copy = copy };
        _client.Process.Start(Process.RunAsync);
        _client.Process.After(random.Between(200, 25_000) * 1_000, Kill);
    }
}
