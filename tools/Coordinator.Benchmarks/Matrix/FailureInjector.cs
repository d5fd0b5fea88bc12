using Coordinator.Benchmarks.Matrix.Clusters;
using Coordinator.Benchmarks.Matrix.Machines;
using Coordinator.Benchmarks.Soak;
using Coordinator.Client;

namespace Coordinator.Benchmarks.Matrix;

/// <summary>Injects the failures that <see cref="FailureScenario"/> describes.</summary>
internal static class FailureInjector
{
    private static readonly TimeSpan Interruption = TimeSpan.FromSeconds(5);

    public static async Task RestartSurvivorAsync(InjectedFailure failure)
    {
        await failure.Failing(failure.Victim).PowerOffAsync();
        await Task.Delay(Interruption);
        await failure.Other.Server!.KillAsync();
        failure.Other.Server.EnsureRunning();
        MeasureStart(failure);
    }

    public static async Task LosePowerAsync(InjectedFailure failure)
    {
        await Task.WhenAll(failure.Cluster.Machines.Select(machine => machine.PowerOffAsync()));
        await Task.WhenAll(failure.Cluster.Machines.Except([failure.Failing(failure.Victim)]).Select(machine => machine.RepairAsync()));
        MeasureStart(failure);
    }

    public static Task PauseAsync(SupervisedProcess service)
    {
        service.Pause();
        return Task.CompletedTask;
    }

    public static async Task PauseBrieflyAsync(InjectedFailure failure)
    {
        failure.Victim.Server!.Pause();
        await Task.Delay(Interruption);
        failure.Victim.Server.EnsureRunning();
        failure.MeasureFromNow();
    }

    public static Task CutLinkAsync(InjectedFailure failure)
    {
        // Either end can be or become the primary instance, which the other end then cannot reach.
        if (failure.Cluster.Deployment.Host == HostKind.Direct)
            Array.ForEach([failure.Victim, failure.Other], machine => failure.Failing(machine));
        return Task.WhenAll(DropAsync(failure.Victim, failure.Other), DropAsync(failure.Other, failure.Victim));
    }

    public static Task IsolateAsync(InjectedFailure failure, bool inbound, bool outbound) =>
        Task.WhenAll(failure.Cluster.Machines.Except([failure.Failing(failure.Victim)]).Select(other => Task.WhenAll(
            inbound ? DropAsync(other, failure.Victim) : Task.CompletedTask,
            outbound ? DropAsync(failure.Victim, other) : Task.CompletedTask)));

    public static Task BlockPortAsync(InjectedFailure failure)
    {
        // The other instances replace a primary instance that none of them reaches.
        if (failure.Cluster.Deployment.Host == HostKind.Direct)
            failure.Failing(failure.Victim);
        string port = $"tcp dport {failure.Cluster.PeerPort}";
        return Task.WhenAll(failure.Survivors.Select(other => Task.WhenAll(DropAsync(other, failure.Victim, port), DropAsync(failure.Victim, other, port))));
    }

    public static async Task InterruptNetworkAsync(InjectedFailure failure)
    {
        await Task.WhenAll(failure.Cluster.Machines.Select(machine => machine.FilterAsync("iifname eth0 drop")));
        await Task.Delay(Interruption);
        await Task.WhenAll(failure.Cluster.Machines.Select(machine => machine.ReconnectAsync()));
        failure.MeasureFromNow();
    }

    public static Task CutDatabaseAsync(InjectedFailure failure, string verdict) => Task.WhenAll(
        failure.Database.FilterAsync($"ip saddr {failure.Failing(failure.Victim).Address} tcp dport {TestMachinePostgresServer.Port} {verdict}"),
        DropAsync(failure.Database, failure.Victim, $"tcp sport {TestMachinePostgresServer.Port} tcp flags & rst == 0"));

    /// <summary>Drops the victim's writing connection, or the leader's if the victim has no peer.</summary>
    public static Task DropWriterAsync(InjectedFailure failure)
    {
        TestMachine writer = failure.Cluster.Deployment.IsInApplication && !failure.IsVictimLeader ? failure.Other : failure.Victim;
        return Poll.RequireAsync(TryDropAsync, failure.Cluster.Options.Limit, $"{writer.Name} writes to a database");

        async Task<bool> TryDropAsync()
        {
            foreach (TestMachine database in failure.Cluster.Machines.Where(machine => machine.Database is not null))
            {
                if (await TestMachinePostgresServer.FindWriterPortAsync(database, writer) is not { } port)
                    continue;
                await Task.WhenAll(DropAsync(writer, database, $"tcp sport {port}"), DropAsync(database, writer, $"tcp dport {port}"));
                return true;
            }
            return false;
        }
    }

    public static async Task RestartDatabaseAsync(InjectedFailure failure)
    {
        await failure.Database.Database!.KillAsync();
        await Task.Delay(TimeSpan.FromSeconds(3));
        failure.Database.Database.EnsureRunning();
    }

    public static Task SlowDatabaseAsync(InjectedFailure failure)
    {
        failure.Sustain = async repaired =>
        {
            while (!repaired.IsCancellationRequested)
            {
                failure.Database.Database!.Pause();
                await Task.Delay(250, CancellationToken.None);
                failure.Database.Database.EnsureRunning();
                await Task.Delay(50, CancellationToken.None);
            }
        };
        return Task.CompletedTask;
    }

    public static async Task OverloadAsync(InjectedFailure failure)
    {
        CoordinatorClientOptions client = failure.Coordinator.ClientOptions(failure.Victim);
        failure.Note = await ShellCommandRunner.RunAsync(
            ["dotnet", typeof(OverloadGenerator).Assembly.Location, OverloadGenerator.Command, client.CertificateAuthority ?? "", client.Token ?? "",
            .. client.Endpoints]);
        failure.MeasureFromNow();
    }

    public static async Task FillHistoryAsync(InjectedFailure failure)
    {
        await using CoordinatorClient client = new(failure.Coordinator.ClientOptions(failure.Victim));
        await MixedLoad.PutAsync(client, workers: 100, MixedLoad.HistoryPuts / 100);
        failure.MeasureFromNow();
    }

    private static Task DropAsync(TestMachine from, TestMachine to, string condition = "") => to.FilterAsync($"ip saddr {from.Address} {condition} drop");

    /// <summary>
    /// Measures from the launch of a process, and notes how much of that time the process needs to start.
    /// </summary>
    private static void MeasureStart(InjectedFailure failure)
    {
        failure.MeasureFromNow();
        failure.Sustain = async repaired =>
        {
            while (!repaired.IsCancellationRequested && await failure.Cluster.StatusAsync(failure.Other) is null)
                await Task.Delay(ClientAvailabilityProbe.Interval, CancellationToken.None);
            if (!repaired.IsCancellationRequested)
                failure.Note = $"{failure.Other.Name} first reported its status after {failure.Cluster.Timeline.Now - failure.MeasuredFrom:F1} s.";
        };
    }
}
