using Coordinator.Benchmarks.Matrix.Machines;

namespace Coordinator.Benchmarks.Matrix;

/// <summary>Injects the failures of a <see cref="ReplicatedDatabasePair"/>.</summary>
internal static class DatabaseFailoverInjector
{
    /// <summary>The time for which a load balancer still leads to the former primary.</summary>
    private static readonly TimeSpan RoutingDelay = TimeSpan.FromSeconds(3);

    /// <summary>The time between two failures, which is also the minimum duration of blocked commits.</summary>
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(12);

    private static readonly TimeSpan MaxStartDelay = TimeSpan.FromSeconds(3);

    public static Task FailOverAsync(InjectedFailure failure) => failure.RunOutageAsync(async () =>
    {
        ReplicatedDatabasePair pair = failure.Cluster.Pair!;
        await pair.Primary.PowerOffAsync();
        await pair.PromoteAsync();
        pair.RouteToPrimary();
    });

    public static async Task SwitchOverAsync(InjectedFailure failure)
    {
        ReplicatedDatabasePair pair = failure.Cluster.Pair!;
        await failure.RunOutageAsync(async () =>
        {
            await pair.Primary.Database!.KillAsync();
            // If the standby is just reconnecting, its promotion waits for wal_retrieve_retry_interval, which is 5 s.
            await pair.PromoteAsync();
            pair.Standby.Database!.EnsureRunning();
            if (!failure.Cluster.Deployment.HasProxy)
                return;
            await pair.AwaitStandbyAsync();
            await Task.Delay(RoutingDelay);
            pair.RouteToPrimary();
        });
        await pair.AwaitStandbyAsync();
    }

    /// <summary>Returns a failure that is followed by the loss of the victim.</summary>
    public static Func<InjectedFailure, Task> ThenLoseMachine(Func<InjectedFailure, Task> first) => async failure =>
    {
        await first(failure);
        await Task.Delay(Interval);
        failure.MeasureFromNow();
        await failure.Failing(failure.Victim).PowerOffAsync();
    };

    public static Task LoseStandbyAsync(InjectedFailure failure) => failure.RunOutageAsync(async () =>
    {
        await failure.Cluster.Pair!.Standby.PowerOffAsync();
        await RequireCauseAsync(failure, "synchronous standby");
        await failure.Cluster.Pair.DropStandbyAsync();
    });

    public static Task MakeReadOnlyAsync(InjectedFailure failure) => failure.RunOutageAsync(async () =>
    {
        await failure.Cluster.Pair!.SetAsync("default_transaction_read_only", "on");
        await RequireCauseAsync(failure, "read-only");
        await failure.Cluster.Pair.SetAsync("default_transaction_read_only", "off");
    });

    /// <summary>Compares the starts of an instance whose host list begins or ends with a machine that is off.</summary>
    public static async Task StartWithHostOffAsync(InjectedFailure failure)
    {
        ReplicatedDatabasePair pair = failure.Cluster.Pair!;
        await pair.SetAsync("synchronous_standby_names", "");
        await pair.Standby.PowerOffAsync();
        await pair.DropStandbyAsync();
        TestMachine instance = failure.Failing(failure.IsVictimLeader ? failure.Other : failure.Victim);
        double[] listedFirst = new double[3], listedLast = new double[3];
        for (int round = 0; round < listedFirst.Length; round++)
            (listedFirst[round], listedLast[round]) = (await MeasureStartAsync(pair.Standby), await MeasureStartAsync(pair.Primary));
        pair.FirstHost = null;
        failure.Note = $"{instance.Name} first wrote after {Format(listedFirst)} if that host came first, and otherwise after {Format(listedLast)}.";
        if (listedFirst.Min() - listedLast.Min() > MaxStartDelay.TotalSeconds)
            throw new TimeoutException($"The host that is off delays the start by more than {MaxStartDelay.TotalSeconds} s. {failure.Note}");

        static string Format(double[] times) => string.Join(", ", times.Select(time => $"{time:F1} s"));

        async Task<double> MeasureStartAsync(TestMachine firstHost)
        {
            await instance.Server!.StopAsync();
            pair.FirstHost = firstHost;
            double from = failure.Cluster.Timeline.Now;
            IEnumerable<double> writes = failure.Cluster.Timeline.TimesOf($"{instance.Letter}", ClientProbeEventKind.Wrote, from);
            instance.Server.EnsureRunning();
            await Poll.RequireAsync(() => Task.FromResult(writes.Any()), failure.Cluster.Options.Limit, $"{instance.Name} writes");
            return writes.Min() - from;
        }
    }

    private static async Task RequireCauseAsync(InjectedFailure failure, string cause)
    {
        await Task.Delay(Interval);
        await Task.WhenAll(failure.Cluster.Servers.Select(server => Poll.RequireAsync(
            async () => (await failure.Coordinator.ProblemsAsync(server)).Any(problem => problem.Contains(cause, StringComparison.Ordinal)),
            failure.Cluster.Options.Limit, $"{server.Name} reports '{cause}'")));
    }
}
