using System.Globalization;
using System.Threading.Channels;
using Coordinator.Tests.Client;
using Coordinator.Tests.EndToEnd;
using Coordinator.Tests.Fences;
using Coordinator.Tests.Integrations;
using Coordinator.Tests.Postgres;
using Xunit.Abstractions;

namespace Coordinator.Tests.PackageRuns;

/// <summary>
/// Runs a <see cref="WritingJob"/> in two processes. Each pause lasts until the other process has finished the same
/// run.
/// </summary>
/// <remarks>COORDINATOR_JOBS_RUN sets the number of pauses (scripts/stress/package-runs).</remarks>
[Trait("Category", "Long")]
[Trait("Category", "Processes")]
public sealed class JobRunTests(PostgresServer server, InProcessGroupFixture group, ITestOutputHelper output)
    : FenceTest(server), IClassFixture<InProcessGroupFixture>
{
    // The trigger runs while the order is locked, so the numbers reflect the order of the commits.
    private const string Tables = """
        CREATE TABLE pauses (point text);
        CREATE TABLE writes (number bigint GENERATED ALWAYS AS IDENTITY, token bigint, due bigint, way text);
        CREATE FUNCTION record_write() RETURNS trigger LANGUAGE plpgsql AS $$
        BEGIN
            INSERT INTO writes (token, due, way)
            VALUES (split_part(NEW.state, ' ', 1)::bigint, split_part(NEW.state, ' ', 2)::bigint, split_part(NEW.state, ' ', 3));
            RETURN NULL;
        END $$;
        CREATE TRIGGER record_write AFTER UPDATE ON orders FOR EACH ROW EXECUTE FUNCTION record_write()
        """;

    private readonly Channel<Event> _events = Channel.CreateUnbounded<Event>();

    [Fact]
    public async Task Paused_job_runners_never_write_late_and_no_run_is_lost()
    {
        int pauses = TestRunSize.Of("COORDINATOR_JOBS_RUN", 2);
        await ExecuteAsync(Tables);
        await using DeferredAssert noLateWrite = new(async () => Assert.Equal(0, await QueryAsync<long>(
            "SELECT count(*) FROM (SELECT token < max(token) OVER (ORDER BY number) AS is_late FROM writes) AS ordered WHERE is_late")));
        using UserProcess one = UserProcess.Start("jobs", $"{group.Address}\n{ConnectionString}");
        using UserProcess two = UserProcess.Start("jobs", $"{group.Address}\n{ConnectionString}");
        await Task.WhenAll(FollowAsync(one), FollowAsync(two));

        long rejected = 0;
        for (int pause = 0; pause < pauses; pause++)
        {
            await ExecuteAsync($"INSERT INTO pauses VALUES ('{WritingJob.PausePoints[pause % WritingJob.PausePoints.Length]}')");
            Event paused = await NextAsync(next => next.Kind == "paused");
            await NextAsync(next => next is { Kind: "ended", Failures: 0 } && next.Due == paused.Due && next.Token > paused.Token);
            UnixSignals.Send(paused.Pid, UnixSignal.Continue);
            rejected += (await NextAsync(next => next.Kind == "ended" && next.Token == paused.Token)).Failures;
        }
        Event last = await NextAsync(next => next is { Kind: "ended", Failures: 0 });

        long due = await QueryAsync<long>($"SELECT {last.Due} - min(due) + 1 FROM writes");
        long finished = await QueryAsync<long>(
            $"SELECT count(DISTINCT due) FROM (SELECT due FROM writes WHERE due <= {last.Due} GROUP BY due, token HAVING count(*) = 4) AS whole");
        output.WriteLine(
            $"jobs: {pauses} pauses, {await QueryAsync<long>("SELECT count(*) FROM writes")} writes accepted, {rejected} rejected; "
            + $"{finished} of {due} due runs finished");
        Assert.Equal(due, finished);
        Assert.InRange(rejected, pauses, long.MaxValue);
    }

    private async Task FollowAsync(UserProcess runner)
    {
        await runner.ReadAsync("started");
        int pid = runner.Pid;
        _ = runner.FollowAsync(line =>
        {
            string[] words = line.Split(' ');
            long[] numbers = [.. words.Skip(1).Select(word => long.Parse(word, CultureInfo.InvariantCulture))];
            _events.Writer.TryWrite(new Event(pid, words[0], numbers[0], numbers[1], numbers.ElementAtOrDefault(2)));
        });
    }

    /// <summary>Returns the next matching event, and discards the events before it.</summary>
    private async Task<Event> NextAsync(Func<Event, bool> matches)
    {
        using CancellationTokenSource timeout = new(TimeSpan.FromSeconds(90));
        while (true)
        {
            Event next = await _events.Reader.ReadAsync(timeout.Token);
            output.WriteLine(next.ToString());
            if (matches(next))
                return next;
        }
    }

    private sealed record Event(int Pid, string Kind, long Token, long Due, long Failures);
}
