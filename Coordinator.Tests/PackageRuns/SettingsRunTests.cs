using System.Diagnostics;
using System.Globalization;
using Coordinator.Client;
using Coordinator.Tests.Client;
using Coordinator.Tests.EndToEnd;
using Xunit.Abstractions;

namespace Coordinator.Tests.PackageRuns;

/// <summary>
/// Runs twenty processes that read a setting through <c>IOptionsMonitor</c>. Checks that each change after the first
/// arrives within a second, that values survive an outage, and that the processes start from their local copies while
/// the service is down.
/// </summary>
/// <remarks>COORDINATOR_SETTINGS_RUN sets the number of changes (scripts/stress/package-runs).</remarks>
[Collection(SiloProcesses.Name)]
[Trait("Category", "Long")]
[Trait("Category", "Processes")]
public sealed class SettingsRunTests(ITestOutputHelper output) : IDisposable
{
    private const int Processes = 20;
    private static readonly TimeSpan Promised = TimeSpan.FromSeconds(1), Outage = TimeSpan.FromSeconds(30);

    private readonly string _copies = Directory.CreateTempSubdirectory("settings-run-").FullName;
    private readonly List<UserProcess> _followers = [];

    public void Dispose()
    {
        foreach (UserProcess follower in _followers)
            follower.Dispose();
        Directory.Delete(_copies, recursive: true);
    }

    [LongRunFact("COORDINATOR_SETTINGS_RUN", "scripts/stress/package-runs settings")]
    public async Task A_change_reaches_all_processes_within_a_second_and_values_survive_an_outage()
    {
        int changes = TestRunSize.Of("COORDINATOR_SETTINGS_RUN", 50);
        using TestSiloFolder home = new();
        SiloProcess silo = SiloProcess.Start(home);
        try
        {
            await silo.ReadyAsync();
            await using CoordinatorClient client = new(home.Address.ToString());
            await client.Configuration.PutAsync(SettingsFollower.Key, "initial");
            await StartAllAsync(home, "initial", startTimeout: null);
            // All processes compile their watch code at the same time, so this duration depends on the number of cores.
            output.WriteLine($"settings: all processes received their first change within {(await ChangeAsync(client, 0)).Max():F1} s");

            List<double> seconds = [];
            for (int change = 1; change <= changes; change++)
                seconds.AddRange(await ChangeAsync(client, change));
            seconds.Sort();
            output.WriteLine(
                $"settings: {changes} changes in {Processes} processes: received after {seconds[seconds.Count / 2] * 1000:F0} ms (median), "
                + $"{seconds[^1] * 1000:F0} ms (worst of {seconds.Count})");

            await silo.StopAsync();
            await Task.Delay(Outage);
            await AssertAllHaveAsync(changes);
            await silo.DisposeAsync();
            silo = SiloProcess.Start(home);
            await silo.ReadyAsync();
            List<double> caughtUp = await ChangeAsync(client, changes + 1);
            output.WriteLine(
                $"settings: the service was unavailable for {Outage.TotalSeconds} s; all processes kept their values and "
                + $"received the next change within {caughtUp.Max():F1} s");

            await silo.StopAsync();
            foreach (UserProcess follower in _followers)
                follower.Dispose();
            _followers.Clear();
            await StartAllAsync(home, $"{changes + 1}", startTimeout: TimeSpan.FromSeconds(2));
            await silo.DisposeAsync();
            silo = SiloProcess.Start(home);
            await silo.ReadyAsync();
            caughtUp = await ChangeAsync(client, changes + 2);
            output.WriteLine(
                $"settings: {Processes} processes started from their copies; after the service restarted, all received a change within {caughtUp.Max():F1} s");
            TimingAssert.True(seconds[^1] < Promised.TotalSeconds, $"A change took {seconds[^1]:F2} s to reach all processes.");
        }
        finally
        {
            await silo.DisposeAsync();
        }
    }

    private async Task StartAllAsync(TestSiloFolder home, string expected, TimeSpan? startTimeout)
    {
        for (int process = 0; process < Processes; process++)
            _followers.Add(SettingsFollower.Start(home.Address.ToString(), Path.Combine(_copies, $"{process}.json"), startTimeout));
        foreach (UserProcess follower in _followers)
            Assert.Equal($"started {expected}", await follower.ReadAsync("started "));
    }

    /// <summary>Changes the setting and waits until every process has received the new value.</summary>
    /// <returns>
    /// For each process, the seconds from the start of the write until the process received the value.
    /// </returns>
    private async Task<List<double>> ChangeAsync(CoordinatorClient client, int value)
    {
        long startedAt = Stopwatch.GetTimestamp();
        await client.Configuration.PutAsync(SettingsFollower.Key, $"{value}");
        string[] reported = await Task.WhenAll(_followers.Select(follower => follower.ReadAsync($"changed {value} ")));
        // Timestamps from different processes are comparable, because all processes on a machine share one monotonic
        // clock.
        return [.. reported.Select(line => Stopwatch.GetElapsedTime(startedAt, long.Parse(line.Split(' ')[2], CultureInfo.InvariantCulture)).TotalSeconds)];
    }

    private async Task AssertAllHaveAsync(int value)
    {
        foreach (UserProcess follower in _followers)
        {
            follower.Write("?");
            Assert.Equal($"has {value}", await follower.ReadAsync("has "));
        }
    }
}
