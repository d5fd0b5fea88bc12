using System.Text.RegularExpressions;
using Coordinator.Benchmarks.Matrix.Clusters;
using Coordinator.Benchmarks.Matrix.Load;
using Coordinator.Benchmarks.Matrix.Machines;
using Coordinator.Client;

namespace Coordinator.Benchmarks.Matrix;

/// <summary>
/// Runs one scenario on a healthy cluster: injects the failure, measures, repairs, and checks safety.
/// </summary>
internal sealed class FailureTrialRunner(TestMachineCluster cluster, FailureScenario scenario, string victim)
{
    private const string AllClients = "abc";

    /// <summary>The number of successes of each kind after which a client counts as served.</summary>
    private const int Successes = 8;

    private readonly FailureTrialResult _result = new(cluster.Deployment.Name, scenario.Name);
    private readonly ClientProgressRecorder _timeline = cluster.Timeline;
    private readonly FailureMatrixOptions _options = cluster.Options;
    private readonly ClientProbeEventKind[] _reads = cluster.Deployment.IsCoordinator
        ? [ClientProbeEventKind.Read, ClientProbeEventKind.Watched]
        : [ClientProbeEventKind.Read];
    private int _clients;

    public async Task<FailureTrialResult> RunAsync()
    {
        using CancellationTokenSource ending = new();
        Task probes = Task.WhenAll(cluster.Servers.Select(server => cluster.ProbeAsync(server, ending.Token)));
        await using ChaosWorkloadRunner? load =
            cluster.Deployment.IsCoordinator ? new(Connect, _options.Seed, $"load-{Guid.NewGuid():N}", pauseMaxMs: 600, checksOnDispose: false) : null;
        await RecordErrorAsync(() => RunPhasesAsync(load));
        // A cluster that has not recovered can still have violated a guarantee.
        if (load is not null && _result.IsSafe is null)
            await RecordErrorAsync(() => Task.Run(() => CheckSafety(load)));
        foreach (TestMachine server in cluster.Servers)
        {
            for (; server.Server!.Exits.TryDequeue(out int code); _result.Exits++)
                _result.Notes.Add($"{server.Name} exited with code {code}.");
        }
        await ending.CancelAsync();
        await RecordErrorAsync(() => probes.WaitAsync(_options.HealTimeout));
        return _result;
    }

    private async Task RunPhasesAsync(ChaosWorkloadRunner? load)
    {
        if (load is not null)
        {
            await load.StartAsync();
            await Poll.RequireAsync(() => Task.FromResult(load.HasResults), _options.HealTimeout, "the load is served");
        }
        await RequireAllServedAsync();
        TestMachine leader = await cluster.AwaitHealthyAsync();
        string[] knownProblems = await ProblemsAsync(cluster.Servers);
        InjectedFailure failure = new(cluster, ChooseVictim(leader), leader, load);
        _result.Victim = $"{failure.Victim.Letter}{(failure.IsVictimLeader ? " leader" : "")}";
        double injectedAt = _timeline.Now;
        try
        {
            cluster.Announce($"injecting {scenario.Name}:{failure.Victim.Letter}; the leader is on {leader.Name}");
            await scenario.InjectAsync(failure);
            await ObserveAsync(failure, injectedAt, knownProblems);

            cluster.Announce("repairing");
            double repairedAt = _timeline.Now;
            await cluster.RepairAsync();
            await cluster.AwaitHealthyAsync();
            await RequireAllServedAsync();
            _result.AfterRepair = _timeline.LongestGapOfAny(failure.HealthyClients, ClientProbeEventKind.Wrote, repairedAt);
        }
        finally
        {
            if (load is not null)
                RecordLostLocks(failure, injectedAt);
        }
        if (load is not null)
            await load.EndAsync();
        _result.IsComplete = true;
    }

    private async Task ObserveAsync(InjectedFailure failure, double injectedAt, string[] knownProblems)
    {
        using CancellationTokenSource repairing = new();
        Task sustained = failure.Sustain(repairing.Token);
        // Successes count only after the hold time, because a failure can take seconds to have an effect.
        double servedFrom = Math.Max(_timeline.Now, injectedAt + _options.Hold.TotalSeconds);
        string clients = failure.HealthyClients;
        _result.Recovered = await Poll.UntilAsync(() => Task.FromResult(AreServed(clients, servedFrom)), _options.Limit);
        _result.Down = _timeline.LongestGap(clients, ClientProbeEventKind.Wrote, failure.MeasuredFrom);
        _result.Writes = _timeline.LongestGapOfAny(clients, ClientProbeEventKind.Wrote, failure.MeasuredFrom);
        _result.Reads = _reads.Max(kind => _timeline.LongestGapOfAny(clients, kind, failure.MeasuredFrom));
        if (scenario.Cause is { } cause && cluster.Deployment.IsCoordinator)
        {
            TestMachine machine = failure.Victim;
            string names = $@"({machine.Name}|{machine.Address}|{failure.Database.Address}|\[{machine.Letter}\])";
            string pattern = cause.Replace("VICTIM", names, StringComparison.Ordinal);
            string[] problems = [.. (await ProblemsAsync(cluster.Servers.Where(server => server.Server!.IsRunning))).Except(knownProblems)];
            cluster.Log("status", $"New problems during {scenario.Name}:{machine.Letter}:\n{string.Join('\n', problems)}");
            _result.NamesCause = problems.Any(problem => Regex.IsMatch(problem, pattern, RegexOptions.IgnoreCase));
        }
        await repairing.CancelAsync();
        await sustained;
        if (failure.Note is { } note)
            _result.Notes.Add(note);
    }

    private void RecordLostLocks(InjectedFailure failure, double injectedAt)
    {
        double[] losses = [.. _timeline.TimesOf(failure.HealthyClients, ClientProbeEventKind.LostLock, injectedAt)];
        (_result.Outage, _result.LocksLost) = (failure.Outage?.Seconds, losses.Length);
        if (scenario.StopsMajority)
            return;
        foreach (double lostAt in losses.Where(at => failure.Outage?.Explains(at, cluster.Deployment.IsInApplication) != true))
        {
            _result.HasUnexplainedLoss = true;
            _result.Notes.Add($"A lock was lost {lostAt - injectedAt:F1} s after the failure began, although there was time to renew it.");
        }
    }

    private TestMachine ChooseVictim(TestMachine leader) => victim switch
    {
        "leader" => leader,
        "follower" => cluster.Servers.Last(server => server != leader),
        _ => cluster.MachineOf(victim[0]),
    };

    private bool AreServed(string clients, double from)
    {
        ClientProbeEventKind[] kinds = cluster.Deployment.IsCoordinator
            ? [ClientProbeEventKind.Wrote, ClientProbeEventKind.HoldsLock, .. _reads]
            : [ClientProbeEventKind.Wrote, .. _reads];
        return clients.All(client => kinds.All(kind => _timeline.Count($"{client}", kind, from) >= Successes));
    }

    private Task RequireAllServedAsync()
    {
        double from = _timeline.Now;
        return Poll.RequireAsync(() => Task.FromResult(AreServed(AllClients, from)), _options.HealTimeout, "all clients are served");
    }

    private async Task<string[]> ProblemsAsync(IEnumerable<TestMachine> servers) =>
        cluster is CoordinatorTestClusterBase coordinator
            ? [.. (await Task.WhenAll(servers.Select(coordinator.ProblemsAsync))).SelectMany(lines => lines)]
            : [];

    /// <summary>
    /// Creates a client for the recorded load. It outlasts an outage, so that most outcomes are known.
    /// </summary>
    private CoordinatorClient Connect()
    {
        CoordinatorClientOptions client = ((CoordinatorTestClusterBase)cluster).ClientOptions(cluster.Servers[Interlocked.Increment(ref _clients) % 3]);
        client.SessionTtl = client.RequestTimeout = TimeSpan.FromMinutes(3);
        return new CoordinatorClient(client);
    }

    private void CheckSafety(ChaosWorkloadRunner load)
    {
        if (_timeline.Count(AllClients, ClientProbeEventKind.ReadStaleValue, from: 0) > 0)
            throw new SafetyViolationException("A client read a version that is older than its last acknowledged write.");
        cluster.Log("load", $"{scenario.Name}: {load.CheckSafety()}");
        _result.IsSafe = true;
    }

    /// <summary>Turns an error into a failed row, so that the remaining scenarios still run.</summary>
    private async Task RecordErrorAsync(Func<Task> step)
    {
        try
        {
            await step();
        }
        catch (Exception e)
        {
            _result.IsComplete = false;
            _result.Notes.Add(e is TimeoutException or SafetyViolationException ? e.Message : e.ToString());
            if (e is SafetyViolationException)
                _result.IsSafe = false;
        }
    }
}
