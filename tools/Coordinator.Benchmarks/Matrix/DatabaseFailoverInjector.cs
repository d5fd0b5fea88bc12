using Coordinator.Benchmarks.Matrix.Machines;

namespace Coordinator.Benchmarks.Matrix;

/// <summary>Injects the failures of a <see cref="ReplicatedDatabasePair"/>.</summary>
internal static class DatabaseFailoverInjector
{
    /// <summary>The time for which a load balancer still leads to the former primary.</summary>
    private static readonly TimeSpan RoutingDelay = TimeSpan.FromSeconds(3);

    /// <summary>The time between two failures, which is also the minimum duration of blocked commits.</summary>
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(12);

    public static async Task FailOverAsync(InjectedFailure failure)
    {
        ReplicatedDatabasePair pair = failure.Cluster.Pair!;
        await pair.Primary.PowerOffAsync();
        await pair.PromoteAsync();
        pair.RouteToPrimary();
        failure.MeasureFromNow();
    }

    public static async Task SwitchOverAsync(InjectedFailure failure)
    {
        ReplicatedDatabasePair pair = failure.Cluster.Pair!;
        await pair.Primary.Database!.KillAsync();
        await pair.PromoteAsync();
        pair.Standby.Database!.EnsureRunning();
        await pair.AwaitStandbyAsync();
        await Task.Delay(RoutingDelay);
        pair.RouteToPrimary();
        failure.MeasureFromNow();
    }

    /// <summary>Returns a failure that is followed by the loss of the victim.</summary>
    public static Func<InjectedFailure, Task> ThenLoseMachine(Func<InjectedFailure, Task> first) => async failure =>
    {
        await first(failure);
        await Task.Delay(Interval);
        failure.MeasureFromNow();
        await failure.Failing(failure.Victim).PowerOffAsync();
    };

    public static async Task LoseStandbyAsync(InjectedFailure failure)
    {
        await failure.Cluster.Pair!.Standby.PowerOffAsync();
        await RequireCauseAsync(failure, "synchronous standby");
        await failure.Cluster.Pair.DropStandbyAsync();
        failure.MeasureFromNow();
    }

    public static async Task MakeReadOnlyAsync(InjectedFailure failure)
    {
        await failure.Cluster.Pair!.SetAsync("default_transaction_read_only", "on");
        await RequireCauseAsync(failure, "read-only");
        await failure.Cluster.Pair.SetAsync("default_transaction_read_only", "off");
        failure.MeasureFromNow();
    }

    private static async Task RequireCauseAsync(InjectedFailure failure, string cause)
    {
        await Task.Delay(Interval);
        await Task.WhenAll(failure.Cluster.Servers.Select(server => Poll.RequireAsync(
            async () => (await failure.Coordinator.ProblemsAsync(server)).Any(problem => problem.Contains(cause, StringComparison.Ordinal)),
            failure.Cluster.Options.Limit, $"{server.Name} reports '{cause}'")));
    }
}
