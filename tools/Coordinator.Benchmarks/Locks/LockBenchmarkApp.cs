using System.Diagnostics;
using System.Globalization;
using Coordinator.Benchmarks.Compare;
using Npgsql;

namespace Coordinator.Benchmarks.Locks;

/// <summary>
/// A sample application instance that the lock benchmark runs as a child process. It reads one command per line from
/// standard input and writes one line per event to standard output.
/// </summary>
internal static class LockBenchmarkApp
{
    public const string Command = "locks-application";

    private const string Contested = "orders/42";
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>Runs the application.</summary>
    /// <param name="args">
    /// The lock kind, the address of the lock service, and the connection string of the application's database.
    /// </param>
    public static async Task<int> RunAsync(string[] args)
    {
        await using LockImplementation kind = await LockImplementation.StartAsync(args[0], args[1]);
        await using NpgsqlDataSource database = NpgsqlDataSource.Create(args[2]);
        HeldLock? held = null;
        Say("ready");
        while (Console.ReadLine() is { } line)
        {
            switch (line.Split(' '))
            {
                case ["measure", var workers, var seconds]:
                    Say(await MeasureAsync(kind, int.Parse(workers, CultureInfo.InvariantCulture), int.Parse(seconds, CultureInfo.InvariantCulture)));
                    break;
                case ["hold" or "hold-unwatched"]:
                    held = await RetryAsync(() => kind.AcquireAsync(Contested));
                    if (line == "hold")
                        held.Lost().Register(() => Say("lost"));
                    Say("held");
                    break;
                case ["write"]:
                    Say(await RetryAsync(() => WriteAsync(database, held!.Token)) ? "written" : "refused");
                    break;
            }
        }
        return 0;
    }

    private static void Say(string text) => Console.WriteLine(text);

    /// <summary>Retries the operation while the database is unavailable, as an application would.</summary>
    private static async Task<T> RetryAsync<T>(Func<Task<T>> operation)
    {
        while (true)
        {
            try
            {
                return await operation();
            }
            catch (Exception)
            {
                await Task.Delay(RetryInterval);
            }
        }
    }

    /// <summary>
    /// Performs the write that the lock protects. If the lock has a fencing token, the write is rejected when that
    /// token is lower than the highest token stored in the row.
    /// </summary>
    private static async Task<bool> WriteAsync(NpgsqlDataSource database, long? token)
    {
        await using NpgsqlCommand write = database.CreateCommand(
            "UPDATE orders SET writes = writes + 1, fence = coalesce($1, fence) WHERE id = 42 AND ($1 IS NULL OR fence <= $1)");
        write.Parameters.Add(new NpgsqlParameter<long?> { TypedValue = token });
        return await write.ExecuteNonQueryAsync() == 1;
    }

    /// <summary>Measures how fast locks are acquired and released, with one uncontended lock per worker.</summary>
    private static async Task<string> MeasureAsync(LockImplementation kind, int workers, int seconds)
    {
        long endsAt = Stopwatch.GetTimestamp() + (seconds * Stopwatch.Frequency);
        List<double>[] times = await Task.WhenAll(Enumerable.Range(0, workers).Select(worker => Task.Run(async () =>
        {
            List<double> own = [];
            while (Stopwatch.GetTimestamp() < endsAt)
            {
                long begun = Stopwatch.GetTimestamp();
                await (await kind.AcquireAsync($"worker/{worker}")).Handle.DisposeAsync();
                own.Add(Stopwatch.GetElapsedTime(begun).TotalMilliseconds);
            }
            return own;
        })));
        double[] all = [.. times.SelectMany(own => own)];
        return string.Create(CultureInfo.InvariantCulture, $"measured {(double)all.Length / seconds} {BenchmarkTargetResult.Median(all)}");
    }
}
