using Coordinator.Benchmarks.Matrix.Clusters;
using Coordinator.Benchmarks.Matrix.Load;
using Coordinator.Benchmarks.Matrix.Machines;

namespace Coordinator.Benchmarks.Matrix;

/// <summary>The machines that one run of a scenario affects, and the terms on which the run is measured.</summary>
internal sealed class InjectedFailure(TestMachineCluster cluster, TestMachine victim, TestMachine leader, ChaosWorkloadRunner? load)
{
    public TestMachineCluster Cluster => cluster;

    public CoordinatorTestClusterBase Coordinator => (CoordinatorTestClusterBase)cluster;

    public ChaosWorkloadRunner? Load => load;

    public TestMachine Victim => victim;

    public bool IsVictimLeader => victim == leader;

    /// <summary>The second machine of a failure. It is the leader's, unless the leader is the victim.</summary>
    public TestMachine Other => IsVictimLeader ? cluster.Servers.Last(server => server != victim) : leader;

    public TestMachine[] Survivors => [.. cluster.Servers.Where(server => server != victim)];

    public TestMachine Database => cluster.DatabaseOf(victim);

    /// <summary>The clients that must be served while the failure lasts.</summary>
    public string HealthyClients { get; private set; } = "abc";

    public double MeasuredFrom { get; private set; } = cluster.Timeline.Now;

    public DatabaseOutage? Outage { get; private set; }

    public string? Note { get; set; }

    /// <summary>An activity that sustains the failure until its token is canceled.</summary>
    public Func<CancellationToken, Task> Sustain { get; set; } = _ => Task.CompletedTask;

    /// <summary>Excludes the time so far, in which no system could have been available.</summary>
    public void MeasureFromNow() => MeasuredFrom = cluster.Timeline.Now;

    /// <summary>Measures the steps between the loss of the writable database and its return.</summary>
    public async Task RunOutageAsync(Func<Task> steps)
    {
        double from = cluster.Timeline.Now;
        await steps();
        MeasureFromNow();
        Outage = new DatabaseOutage(from, MeasuredFrom);
    }

    /// <summary>Marks a machine as failed, including the client of an application instance on it.</summary>
    public TestMachine Failing(TestMachine machine)
    {
        if (cluster.Deployment.IsInApplication)
            HealthyClients = string.Concat(HealthyClients.Where(client => client != machine.Letter));
        return machine;
    }
}
