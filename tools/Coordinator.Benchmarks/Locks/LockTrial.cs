using System.Diagnostics;
using System.Globalization;

namespace Coordinator.Benchmarks.Locks;

/// <summary>
/// Something befalls the holder of a lock, or its database. Told is when another instance has the lock, when the holder hears that it has lost
/// it, and whether the holder's late write is still taken.
/// </summary>
/// <param name="befall">Given the holder.</param>
internal sealed class LockTrial(string name, Func<ApplicationProcess, Task> befall)
{
    /// <summary>More than grants are held back for after writes were lost.</summary>
    private static readonly TimeSpan WaitMax = TimeSpan.FromSeconds(100);

    private static readonly TimeSpan ToldMax = TimeSpan.FromSeconds(30);

    public string Name => name;

    public static IEnumerable<LockTrial> Of(string kind, ApplicationDatabase database, SiloCluster cluster)
    {
        yield return new("the holder is killed", holder => holder.SignalAsync("KILL"));
        if (kind == LockKind.DistributedLock)
            yield return new("the same, and it didn't watch its lock", holder => holder.SignalAsync("KILL")) { Order = "hold-unwatched" };
        yield return new("the holder is paused, and goes on later", holder => holder.SignalAsync("STOP"));
        if (kind == LockKind.Cluster)
        {
            yield return new("the leading silo's database is killed", async _ => await ServerProcess.SignalAsync(
                cluster.PeerServers[await cluster.LeaderAsync()].Pid, "KILL"));
            yield break;
        }
        yield return new("the database is restarted", _ => database.RestartAsync());
        Func<Task>? failOver = null;
        yield return new("a standby takes over that lacks the last writes", _ => failOver!())
        {
            Prepare = async () => failOver = await database.MakeLaggingStandbyAsync(CancellationToken.None),
        };
    }

    /// <summary>How the holder takes the lock.</summary>
    private string Order { get; init; } = "hold";

    /// <summary>Before the lock is taken.</summary>
    private Func<Task> Prepare { get; init; } = () => Task.CompletedTask;

    public async Task<string> RunAsync(string kind, string locks, ApplicationDatabase database)
    {
        await using ApplicationProcess holder = await ApplicationProcess.StartAsync(kind, locks, database);
        await using ApplicationProcess next = await ApplicationProcess.StartAsync(kind, locks, database);
        await Prepare();
        await holder.AskAsync(Order);
        await holder.AskAsync("write");
        Task<string> waiting = next.AskAsync("hold");
        long begun = Stopwatch.GetTimestamp();
        await befall(holder);
        bool isGranted = await Task.WhenAny(waiting, Task.Delay(WaitMax)) == waiting;
        long grantedAt = Stopwatch.GetTimestamp();
        if (!isGranted)
            return holder.LostAt.IsCompleted ? "the holder has lost it, and nobody else has it yet" : "the holder keeps it";
        string granted = $"another one has it after {Seconds(begun, grantedAt)} s";
        if (holder.HasExited)
            return granted;
        await next.AskAsync("write");
        await holder.SignalAsync("CONT");
        string late = await holder.AskAsync("write");
        await Task.WhenAny(holder.LostAt, Task.Delay(ToldMax));
        string told = !holder.LostAt.IsCompleted ? "the holder never hears of it"
            : holder.LostAt.Result <= grantedAt ? $"the holder has known it for {Seconds(holder.LostAt.Result, grantedAt)} s"
            : $"the holder hears of it {Seconds(grantedAt, holder.LostAt.Result)} s later";
        return $"{granted}; {told}; its late write is {(late == "refused" ? "refused" : "taken")}";
    }

    private static string Seconds(long from, long to) =>
        Stopwatch.GetElapsedTime(from, to).TotalSeconds.ToString("F1", CultureInfo.InvariantCulture);
}
