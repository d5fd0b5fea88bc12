using Coordinator.Benchmarks.Matrix.Load;
using Coordinator.Client;
using Coordinator.Tests.Client;
using Xunit.Abstractions;

namespace Coordinator.Tests.EndToEnd;

/// <summary>
/// The base class for tests that run against three server processes, with both the cluster host and the Orleans host.
/// Each test must leave the servers running.
/// </summary>
public abstract class ServingSilosScenario(ITestOutputHelper output)
{
    private static readonly int[] Silos = [0, 1, 2];
    private static readonly HttpClient Http = new();

    protected ITestOutputHelper Output => output;

    /// <summary>
    /// The name of the environment variable that sets how many times a test kills or pauses the leader's server. The
    /// default is once.
    /// </summary>
    protected abstract string LossesVariable { get; }

    [Fact]
    public async Task A_write_to_any_server_can_be_read_from_every_server()
    {
        foreach (int silo in Silos)
        {
            await using CoordinatorClient writer = Connect(silo);
            await writer.Configuration.PutAsync("served", $"by {silo}");
            foreach (int other in Silos)
            {
                Assert.Equal($"by {silo}", await Http.GetStringAsync(UrlOf(other) + "/v1/config/served"));
                await using CoordinatorClient reader = Connect(other);
                Assert.Equal($"by {silo}", (await reader.Configuration.GetAsync("served"))?.GetString());
            }
        }
    }

    [Fact]
    public async Task A_busy_client_moves_to_the_leader_server_and_keeps_its_place_in_a_queue()
    {
        const string name = "moving/lock";
        using CancellationTokenSource timeout = new(TimeSpan.FromMinutes(3));
        int leader = (await FindLeaderAsync()).Silo;
        RecordedLog log = new();
        await using CoordinatorClient busy = new(new CoordinatorClientOptions
        {
            Endpoints = [.. Silos.OrderBy(silo => silo == leader).Select(UrlOf)],
            RequestTimeout = TimeSpan.FromMinutes(1),
            SessionTtl = TimeSpan.FromMinutes(1),
            LoggerFactory = log,
        });
        await using CoordinatorClient holder = Connect(), later = Connect();
        await using LockHandle held = await holder.Locks.AcquireAsync(name);
        Task<LockHandle> first = busy.Locks.AcquireAsync(name);
        await UntilWaitingAsync(1);
        Task<LockHandle> second = later.Locks.AcquireAsync(name);
        await UntilWaitingAsync(2);

        while (!log.Lines.Any(line => line.Text.StartsWith($"Connected to {UrlOf(leader)} ", StringComparison.Ordinal)))
            await Task.WhenAll(Enumerable.Range(0, 100).Select(_ => busy.Configuration.PutAsync("moving/key", "v", null, timeout.Token)));
        await busy.Configuration.PutAsync("moving/key", "moved");
        await held.ReleaseAsync();

        Assert.Same(first, await Task.WhenAny(first, second).WaitAsync(timeout.Token));
        await (await first).ReleaseAsync();
        await (await second).ReleaseAsync();

        Task UntilWaitingAsync(int waiters) => UntilAsync(
            async () => (await holder.Locks.DescribeAsync(name))?.Waiters.Count == waiters, $"{waiters} requests wait");
    }

    [Fact]
    public Task Killing_the_leader_server_loses_no_acknowledged_write_and_preserves_ordering() =>
        LoseLeadersAsync("killed", silo => silo.KillAsync());

    private protected async Task LoseLeadersAsync(string space, Func<SiloProcess, Task> strike)
    {
        int losses = TestRunSize.Of(LossesVariable, 1);
        await using CoordinatorClient client = Connect();
        await using ChaosWorkloadRunner load = new(() => Connect(), seed: 1, space);
        await load.StartAsync();
        for (int loss = 1; loss <= losses; loss++)
        {
            await load.ProgressAsync();
            LostLeader lost = await FindLeaderAsync();
            load.Gaps.Begin();
            await strike(lost.Process);
            await lost.IsMadeUpForAsync();
            await load.ProgressAsync();
            output.WriteLine($"Loss {loss}, silo {lost.Silo}: {load.Gaps.Longest.TotalMilliseconds:F0} ms without an acknowledged write");
            await load.Ledger.CheckAsync(client);
            if (!await lost.IsBackAsync())
                loss--;
        }
        output.WriteLine(await load.EndAsync());
        foreach (int silo in Silos)
        {
            await using CoordinatorClient direct = Connect(silo);
            await load.Ledger.CheckAsync(direct);
        }
    }

    /// <summary>Creates a client.</summary>
    /// <param name="silos">The servers to connect to, or empty for all servers.</param>
    protected abstract CoordinatorClient Connect(params int[] silos);

    protected abstract string UrlOf(int silo);

    private protected abstract Task<LostLeader> FindLeaderAsync();

    /// <summary>The leader's server, which the test is about to kill or pause.</summary>
    /// <param name="IsMadeUpForAsync">Waits until the other servers have recovered from the failure.</param>
    /// <param name="IsBackAsync">
    /// Restarts the server and waits until the cluster is healthy. Returns <see langword="false"/> if a disturbance on
    /// the test machine affected this round. Such a round is not counted.
    /// </param>
    private protected sealed record LostLeader(int Silo, SiloProcess Process, Func<Task> IsMadeUpForAsync, Func<Task<bool>> IsBackAsync);
}
