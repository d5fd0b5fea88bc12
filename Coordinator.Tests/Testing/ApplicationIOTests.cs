using System.Collections.Concurrent;
using System.Threading.Channels;
using Coordinator.Client;
using Coordinator.Hosting;
using Coordinator.Testing;
using Coordinator.Testing.Clock;
using Coordinator.Tests.Integrations.Hosting.Jobs;
using Coordinator.Tests.Postgres;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Npgsql;

namespace Coordinator.Tests.Testing;

/// <summary>Tests that simulated time waits for the real requests of every kind of work.</summary>
[Trait("Category", "Slow")]
public sealed class ApplicationIOTests(PostgresServer server) : IClassFixture<PostgresServer>, IAsyncLifetime
{
    private const int Periods = 4;

    private readonly ConcurrentQueue<string> _reports = new();
    private readonly ConcurrentQueue<TimeSpan> _overtakenBy = new();
    private string _connectionString = "";

    public static TheoryData<string, bool> KindsOfWork => new() { { "leader", true }, { "leader", false }, { "partition", true }, { "partition", false } };

    private TestCluster Cluster { get; } = new(new TestClusterOptions { InactivityTimeout = TimeSpan.FromMinutes(1) });

    public async Task InitializeAsync()
    {
        ((SimulatedTimeProvider)Cluster.Time).Work.Report = _reports.Enqueue;
        _connectionString = server.ConnectionString(await server.CreateDatabaseAsync());
    }

    public async Task DisposeAsync() => await Cluster.DisposeAsync();

    [Theory]
    [MemberData(nameof(KindsOfWork))]
    public async Task Time_waits_for_the_queries_of_a_service_with_a_periodic_timer(string kind, bool skips)
    {
        await using NpgsqlDataSource database = NpgsqlDataSource.Create(_connectionString);

        await RunPeriodicallyAsync(kind, skips, stopping => QueryAsync(database, stopping));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Time_waits_for_the_queries_of_a_job_with_an_armed_timer(bool skips)
    {
        await using NpgsqlDataSource database = NpgsqlDataSource.Create(_connectionString);
        await using JobInstance one = await JobInstance.StartAsync(Cluster, "one", services => services.AddScheduledJob(
            "job", skips ? "1h" : "5s", (TimeProvider time, CancellationToken stopping) => MeasureAsync(async () =>
            {
                using PeriodicTimer heartbeat = new(TimeSpan.FromDays(1), time);
                await await Task.WhenAny(QueryAsync(database, stopping), Task.Delay(TimeSpan.FromDays(1), time, stopping));
                await QueryAsync(database, stopping);
            })));

        await PassPeriodsAsync(skips);

        AssertNeverOvertaken(Periods);
    }

    [Fact]
    public async Task Time_waits_for_the_query_of_a_startup_task()
    {
        await using NpgsqlDataSource database = NpgsqlDataSource.Create(_connectionString);
        Task<JobInstance> starting = JobInstance.StartAsync(Cluster, "one", services => services
            .AddSingleton(new Body(stopping => MeasureAsync(() => QueryAsync(database, stopping)))).AddStartupTask<Startup>("startup"));

        await Cluster.SkipAsync(TimeSpan.FromHours(1));

        await using JobInstance one = await starting;
        AssertNeverOvertaken(1);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Time_waits_for_a_commit_but_not_for_a_closed_connection(bool isPooled)
    {
        await using NpgsqlDataSource database = NpgsqlDataSource.Create($"{_connectionString};Pooling={isPooled}");
        await using NpgsqlCommand create = database.CreateCommand(
            """
            CREATE TABLE orders (id int);
            CREATE FUNCTION delay() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM pg_sleep(0.1); RETURN NULL; END $$;
            CREATE CONSTRAINT TRIGGER delay AFTER INSERT ON orders INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION delay()
            """);
        await create.ExecuteNonQueryAsync();

        await RunPeriodicallyAsync("leader", skips: true, async stopping =>
        {
            await using NpgsqlConnection connection = await database.OpenConnectionAsync(stopping);
            await using NpgsqlTransaction transaction = await connection.BeginTransactionAsync(stopping);
            await using NpgsqlCommand insert = new("INSERT INTO orders VALUES (1)", connection);
            await insert.ExecuteNonQueryAsync(stopping);
            await transaction.CommitAsync(stopping);
        });
    }

    [Fact]
    public async Task Time_waits_for_an_http_request()
    {
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        await using WebApplication slow = builder.Build();
        slow.Run(_ => Task.Delay(100));
        await slow.StartAsync();
        using HttpClient http = new();

        await RunPeriodicallyAsync("leader", skips: true, stopping => http.GetStringAsync(new Uri(slow.Urls.Single()), stopping));
    }

    [Theory]
    [MemberData(nameof(KindsOfWork))]
    public async Task Time_does_not_wait_for_a_service_that_reads_a_channel(string kind, bool skips)
    {
        await using NpgsqlDataSource database = NpgsqlDataSource.Create(_connectionString);
        await using JobInstance one = await StartServiceAsync(kind, async stopping =>
        {
            await MeasureAsync(() => QueryAsync(database, stopping));
            await Channel.CreateUnbounded<int>().Reader.ReadAsync(stopping);
        });

        await PassPeriodsAsync(skips);

        AssertNeverOvertaken(kind == "leader" ? 1 : 2);
    }

    [Fact]
    public async Task Time_does_not_wait_for_an_open_reader_whose_loop_awaits_simulated_time()
    {
        await using NpgsqlDataSource database = NpgsqlDataSource.Create(_connectionString);
        await using JobInstance one = await StartServiceAsync("leader", async stopping =>
        {
            await using NpgsqlCommand query = database.CreateCommand("SELECT generate_series(1, 100)");
            await using NpgsqlDataReader rows = await query.ExecuteReaderAsync(stopping);
            while (await rows.ReadAsync(stopping))
            {
                await Task.Delay(TimeSpan.FromHours(1), Cluster.Time, stopping);
                _overtakenBy.Enqueue(TimeSpan.Zero);
            }
        });

        await PassPeriodsAsync(skips: true);

        AssertNeverOvertaken(Periods);
    }

    private static TimeSpan PeriodOf(bool skips) => skips ? TimeSpan.FromHours(1) : TimeSpan.FromSeconds(5);

    private static async Task QueryAsync(NpgsqlDataSource database, CancellationToken stopping)
    {
        await using NpgsqlCommand query = database.CreateCommand("SELECT pg_sleep(0.02)");
        await query.ExecuteNonQueryAsync(stopping);
    }

    private async Task RunPeriodicallyAsync(string kind, bool skips, Func<CancellationToken, Task> request)
    {
        await using JobInstance one = await StartServiceAsync(kind, async stopping =>
        {
            using PeriodicTimer timer = new(PeriodOf(skips), Cluster.Time);
            while (await timer.WaitForNextTickAsync(stopping))
                await MeasureAsync(() => request(stopping));
        });

        await PassPeriodsAsync(skips);

        AssertNeverOvertaken(kind == "leader" ? Periods : 2 * Periods);
    }

    /// <summary>Starts a leader service or two partitions, and returns when all of them run.</summary>
    private async Task<JobInstance> StartServiceAsync(string kind, Func<CancellationToken, Task> work)
    {
        int started = 0;
        JobInstance instance = await JobInstance.StartAsync(Cluster, "one", services =>
        {
            services.AddSingleton(new Body(stopping =>
            {
                Interlocked.Increment(ref started);
                return work(stopping);
            }));
            if (kind == "leader")
                services.AddLeaderService<Leader>("service");
            else
                services.AddPartitionedService<Partition>("service", options => options.PartitionCount = 2);
        });
        for (int second = 0; second < 60 && started < (kind == "leader" ? 1 : 2); second++)
            await Cluster.AdvanceAsync(TimeSpan.FromSeconds(1));
        return instance;
    }

    private Task PassPeriodsAsync(bool skips) => skips ? Cluster.SkipAsync(Periods * PeriodOf(skips)) : Cluster.AdvanceAsync(Periods * PeriodOf(skips));

    private async Task MeasureAsync(Func<Task> request)
    {
        DateTimeOffset began = Cluster.Time.GetUtcNow();
        await request();
        _overtakenBy.Enqueue(Cluster.Time.GetUtcNow() - began);
    }

    private void AssertNeverOvertaken(int requests)
    {
        Assert.Empty(_reports);
        Assert.Equal(Enumerable.Repeat(TimeSpan.Zero, requests), _overtakenBy);
    }

    private sealed record Body(Func<CancellationToken, Task> RunAsync);

    private sealed class Leader(Body body) : LeaderBackgroundService
    {
        protected override Task ExecuteAsync(HoldingHandle leadership, CancellationToken stoppingToken) => body.RunAsync(stoppingToken);
    }

    private sealed class Partition(Body body) : PartitionedService
    {
        protected override Task ExecuteAsync(PartitionHandle partition, CancellationToken stoppingToken) => body.RunAsync(stoppingToken);
    }

    private sealed class Startup(Body body) : StartupTask
    {
        protected override Task RunAsync(HoldingHandle held, CancellationToken stopping) => body.RunAsync(stopping);
    }
}
