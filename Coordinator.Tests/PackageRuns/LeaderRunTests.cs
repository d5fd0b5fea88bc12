using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using Coordinator.Fences.Npgsql;
using Coordinator.Tests.Client;
using Coordinator.Tests.EndToEnd;
using Coordinator.Tests.Postgres;
using Npgsql;
using Xunit.Abstractions;

namespace Coordinator.Tests.PackageRuns;

/// <summary>
/// Runs a leader service in five processes and repeatedly kills, pauses and stops the leader. Checks that PostgreSQL
/// never accepts interleaved writes from two leaders, and that the next leader takes over in time.
/// </summary>
/// <remarks>
/// COORDINATOR_LEADER_RUN sets the number of repetitions of each signal (scripts/stress/package-runs).
/// </remarks>
[Collection(SiloProcesses.Name)]
[Trait("Category", "Long")]
[Trait("Category", "Processes")]
public sealed class LeaderRunTests(ITestOutputHelper output) : IAsyncLifetime, IDisposable
{
    private const int Workers = 5;
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(60);

    private readonly PostgresServer _server = new();
    private readonly TestSiloFolder _home = new();
    private readonly List<UserProcess> _workers = [];
    private readonly BlockingCollection<Event> _events = [];
    private readonly Dictionary<string, int> _seen = [];
    private string _database = "";

    public async Task InitializeAsync()
    {
        if (TestRunSize.Find("COORDINATOR_LEADER_RUN") is null)
            return;
        await _server.InitializeAsync();
        _database = _server.ConnectionString(await _server.CreateDatabaseAsync());
        await using NpgsqlDataSource source = NpgsqlDataSource.Create(_database);
        await source.InstallFencesAsync();
        await using NpgsqlCommand create = source.CreateCommand(LeadingWriter.Table);
        await create.ExecuteNonQueryAsync();
    }

    public async Task DisposeAsync()
    {
        foreach (UserProcess worker in _workers)
            worker.Dispose();
        if (_database.Length > 0)
            await _server.DisposeAsync();
    }

    public void Dispose()
    {
        _home.Dispose();
        _events.Dispose();
    }

    [LongRunFact("COORDINATOR_LEADER_RUN", "scripts/stress/package-runs leader")]
    public async Task Writes_of_two_leaders_never_interleave_and_the_next_leader_takes_over_in_time()
    {
        int times = TestRunSize.Of("COORDINATOR_LEADER_RUN", 20);
        await using SiloProcess silo = SiloProcess.Start(_home);
        await silo.ReadyAsync();
        for (int worker = 0; worker < Workers; worker++)
            await StartWorkerAsync();
        await using DeferredAssert leaders = new(AssertOneAtATimeAsync);
        Event leads = Next("leads");

        (UnixSignal Signal, string Name, TimeSpan Promised)[] ends =
        [
            (UnixSignal.Kill, "SIGKILL", LeadingWriter.Ttl + TimeSpan.FromSeconds(1)),
            (UnixSignal.Stop, "SIGSTOP", LeadingWriter.Ttl + TimeSpan.FromSeconds(1)),
            (UnixSignal.Terminate, "SIGTERM", TimeSpan.FromSeconds(1)),
        ];
        List<string> late = [];
        foreach ((UnixSignal signal, string name, TimeSpan promised) in ends)
        {
            List<double> seconds = [];
            for (int time = 0; time < times; time++)
            {
                await UntilAcceptedAsync(leads.Token);
                long endedAt = Stopwatch.GetTimestamp();
                UnixSignals.Send(leads.Pid, signal);
                Event next = Next("leads");
                Assert.True(next.Token > leads.Token && next.Pid != leads.Pid, $"{next} after {leads}");
                seconds.Add(Stopwatch.GetElapsedTime(endedAt, next.At).TotalSeconds);
                // Wait until the new leader is writing before the former leader is resumed or replaced.
                await UntilAcceptedAsync(next.Token);
                if (signal == UnixSignal.Stop)
                    UnixSignals.Send(leads.Pid, UnixSignal.Continue);
                else
                    await ReplaceAsync(leads.Pid);
                leads = next;
            }
            seconds.Sort();
            output.WriteLine(
                $"leader: {times} times {name}: the next leader took over after {seconds[seconds.Count / 2]:F2} s (median), "
                + $"{seconds[^1]:F2} s (worst); the limit is {promised.TotalSeconds:F0} s");
            if (seconds[^1] >= promised.TotalSeconds)
                late.Add($"{name}: {seconds[^1]:F2} s");
        }
        Assert.Empty(late);
    }

    private async Task StartWorkerAsync()
    {
        UserProcess worker = LeadingWriter.Start(_home.Address.ToString(), _database);
        _workers.Add(worker);
        await worker.ReadAsync("started");
        _ = worker.FollowAsync(line =>
        {
            string[] words = line.Split(' ');
            _events.Add(new Event(worker.Pid, words[0], long.Parse(words[1], CultureInfo.InvariantCulture),
                words.Length > 2 ? long.Parse(words[2], CultureInfo.InvariantCulture) : 0));
        });
    }

    private async Task ReplaceAsync(int pid)
    {
        UserProcess gone = _workers.Single(worker => worker.Pid == pid);
        _workers.Remove(gone);
        gone.Dispose();
        await StartWorkerAsync();
    }

    /// <summary>Returns the next event of the given kind. Events of other kinds are only counted.</summary>
    private Event Next(string kind)
    {
        while (true)
        {
            Assert.True(_events.TryTake(out Event? one, WaitTimeout), $"No \"{kind}\" event occurred within {WaitTimeout}.");
            _seen[one.Kind] = _seen.GetValueOrDefault(one.Kind) + 1;
            if (one.Kind == kind)
                return one;
        }
    }

    private async Task UntilAcceptedAsync(long token)
    {
        using CancellationTokenSource timeout = new(WaitTimeout);
        while (await QueryAsync($"SELECT count(*) FROM accepted WHERE token = {token}") == 0)
            await Task.Delay(10, timeout.Token);
    }

    private async Task AssertOneAtATimeAsync()
    {
        long accepted = await QueryAsync("SELECT count(*) FROM accepted");
        long stale = await QueryAsync(
            "SELECT count(*) FROM (SELECT token < lag(token) OVER (ORDER BY number) AS is_stale FROM accepted) AS writes WHERE is_stale");
        long shared = await QueryAsync("SELECT count(*) FROM (SELECT FROM accepted GROUP BY token HAVING count(DISTINCT worker) > 1) AS tokens");
        while (_events.TryTake(out Event? one))
            _seen[one.Kind] = _seen.GetValueOrDefault(one.Kind) + 1;
        output.WriteLine(
            $"leader: {accepted} writes of {await QueryAsync("SELECT count(DISTINCT token) FROM accepted")} leaders accepted, "
            + $"{stale} from a former leader after a write of its successor; "
            + $"the fence rejected {_seen.GetValueOrDefault("refused")} former leaders, and {_seen.GetValueOrDefault("ended")} "
            + $"open transactions of paused leaders were terminated");
        Assert.Equal((0, 0), (stale, shared));
    }

    private async Task<long> QueryAsync(string sql)
    {
        await using NpgsqlConnection connection = new(_database);
        await connection.OpenAsync();
        await using NpgsqlCommand query = new(sql, connection);
        return (long)(await query.ExecuteScalarAsync())!;
    }

    private sealed record Event(int Pid, string Kind, long Token, long At);
}
