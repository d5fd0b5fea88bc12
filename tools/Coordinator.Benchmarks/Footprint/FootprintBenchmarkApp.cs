using System.Diagnostics;
using System.Globalization;
using Coordinator.Client;
using Coordinator.Configuration;
using Coordinator.InApplication;
using Coordinator.Server.Instances;
using Medallion.Threading.Postgres;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coordinator.Benchmarks.Footprint;

/// <summary>
/// A minimal web application that the footprint benchmark runs as a child process. It reads one command per line from
/// standard input and responds with one line on standard output.
/// </summary>
internal static class FootprintBenchmarkApp
{
    public const string Command = "footprint-application";
    public const string DistributedLock = "DistributedLock";

    /// <summary>The argument that makes the application load settings, as in the README.</summary>
    public const string LiveSettings = "LiveSettings";

    /// <summary>The command that responds when the instance is able to take over.</summary>
    public const string Joined = "joined";

    private const int Workers = 50;
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromMinutes(2);

    /// <summary>Runs the application. It acquires a lock, reports "ready" and keeps the lock.</summary>
    /// <param name="args">
    /// <see cref="DistributedLock"/> or a value of <see cref="InstanceConnections"/>, the connection string, and
    /// optionally <see cref="LiveSettings"/>.
    /// </param>
    public static async Task<int> RunAsync(string[] args)
    {
        (string kind, string connectionString) = (args[0], args[1]);
        long spans = 0;
        using ActivityListener tracing = new()
        {
            ShouldListenTo = source => source.Name == "Npgsql",
            Sample = (ref ActivityCreationOptions<ActivityContext> _) => ActivitySamplingResult.AllDataAndRecorded,
            ActivityStopped = _ => Interlocked.Increment(ref spans),
        };
        ActivitySource.AddActivityListener(tracing);

        WebApplicationBuilder builder = WebApplication.CreateBuilder();
        builder.Logging.ClearProviders();
        builder.Configuration["urls"] = "http://127.0.0.1:0";
        builder.Configuration["ConnectionStrings:shop"] = connectionString;
        if (kind != DistributedLock)
            AddCoordinator(builder, Enum.Parse<InstanceConnections>(kind));
        if (args is [_, _, LiveSettings])
            AddLiveSettings(builder);
        await using WebApplication app = builder.Build();
        await app.StartAsync();
        Func<string, Task<IAsyncDisposable>> acquire = kind == DistributedLock ? AdvisoryLocks(connectionString) : CoordinatorLocks(app);

        await using (await acquire($"instance/{Environment.ProcessId}"))
        {
            Console.WriteLine("ready");
            while (Console.ReadLine() is { } line)
            {
                long result = line.Split(' ') switch
                {
                    ["load", var seconds] => await LoadAsync(acquire, Seconds(seconds)),
                    ["longest", var seconds] => await LongestAsync(acquire, Seconds(seconds)),
                    [Joined] => await WaitUntilJoinedAsync(app),
                    _ => Interlocked.Read(ref spans),
                };
                Console.WriteLine(result.ToString(CultureInfo.InvariantCulture));
            }
        }
        await app.StopAsync();
        return 0;
    }

    private static async Task<long> WaitUntilJoinedAsync(WebApplication app)
    {
        await (app.Services.GetService<InstanceLifecycleDriver>()?.Settled ?? Task.CompletedTask).WaitAsync(WaitTimeout);
        return 0;
    }

    /// <summary>Takes a lock repeatedly, and returns the longest time that one took, in milliseconds.</summary>
    private static async Task<long> LongestAsync(Func<string, Task<IAsyncDisposable>> acquire, TimeSpan duration)
    {
        long longest = 0;
        for (long startedAt = Stopwatch.GetTimestamp(); Stopwatch.GetElapsedTime(startedAt) < duration; await Task.Delay(10))
        {
            long requestedAt = Stopwatch.GetTimestamp();
            await (await acquire("longest")).DisposeAsync();
            longest = Math.Max(longest, (long)Stopwatch.GetElapsedTime(requestedAt).TotalMilliseconds);
        }
        return longest;
    }

    private static TimeSpan Seconds(string text) => TimeSpan.FromSeconds(int.Parse(text, CultureInfo.InvariantCulture));

    public static void AddCoordinator(WebApplicationBuilder builder, InstanceConnections connections)
    {
        builder.AddCoordinator("shop", options =>
        {
            options.Connections = connections;
            // Use a new data folder, as in a container.
            options.DataFolder = Directory.CreateTempSubdirectory("coordinator-benchmark-instance-").FullName;
        });
        builder.Services.Configure<CoordinatorClientOptions>(options => options.RequestTimeout = WaitTimeout);
    }

    public static void AddLiveSettings(WebApplicationBuilder builder) =>
        builder.Configuration.AddCoordinator("app/", options => options.LoggerFactory = NullLoggerFactory.Instance);

    private static Func<string, Task<IAsyncDisposable>> CoordinatorLocks(WebApplication app)
    {
        CoordinatorClient client = app.Services.GetRequiredService<CoordinatorClient>();
        return async name => await client.Locks.AcquireAsync(name, WaitTimeout);
    }

    private static Func<string, Task<IAsyncDisposable>> AdvisoryLocks(string connectionString) => async name =>
        await new PostgresDistributedLock(new PostgresAdvisoryLockKey(name, allowHashing: true), connectionString).AcquireAsync(WaitTimeout);

    /// <summary>Acquires and releases one uncontended lock per worker, and returns the number of locks.</summary>
    private static async Task<long> LoadAsync(Func<string, Task<IAsyncDisposable>> acquire, TimeSpan duration)
    {
        long startedAt = Stopwatch.GetTimestamp(), count = 0;
        await Task.WhenAll(Enumerable.Range(0, Workers).Select(worker => Task.Run(async () =>
        {
            while (Stopwatch.GetElapsedTime(startedAt) < duration)
            {
                await (await acquire($"worker/{Environment.ProcessId}/{worker}")).DisposeAsync();
                Interlocked.Increment(ref count);
            }
        })));
        return count;
    }
}
