using System.Diagnostics;
using System.Diagnostics.Metrics;

namespace Coordinator.Grains;

/// <summary>
/// Where the time of a write goes within a silo, stage by stage. Invariant: without a listener it costs a look at a flag.
/// </summary>
internal static class PeerMetrics
{
    public const string MeterName = "Coordinator";

    private static readonly Meter Meter = new(MeterName);

    /// <summary>From 0.1 ms to 10 s.</summary>
    public static readonly InstrumentAdvice<double> Latency = new()
    {
        HistogramBucketBoundaries =
        [
            0.0001, 0.0002, 0.0005, 0.001, 0.002, 0.003, 0.005, 0.0075, 0.01, 0.015, 0.02, 0.03, 0.05, 0.075, 0.1, 0.2, 0.5, 1, 2, 5, 10,
        ],
    };

    private static readonly InstrumentAdvice<int> Sizes = new()
    {
        HistogramBucketBoundaries = [1, 2, 5, 10, 20, 50, 100, 200, 500, 1_000, 2_000, 5_000, 10_000],
    };

    private static readonly Histogram<double> Queued = Meter.CreateHistogram(
        "coordinator.command.queue.duration", "s", "Until the leader's loop takes a command from its inbox.", null, Latency);

    private static readonly Histogram<double> Committed = Meter.CreateHistogram(
        "coordinator.command.commit.duration", "s",
        "From there until a majority has the command on disk and the leader has applied it.", null, Latency);

    private static readonly Histogram<double> Written = Meter.CreateHistogram(
        "coordinator.storage.write.duration", "s", "One write of a peer's log to PostgreSQL, until it is on disk.", null, Latency);

    private static readonly Histogram<int> Entries = Meter.CreateHistogram(
        "coordinator.storage.write.entries", "{entry}", "Log entries of one such write.", null, Sizes);

    private static readonly Counter<long> Messages = Meter.CreateCounter<long>(
        "coordinator.peer.messages", "{message}", "Raft messages that the peers of this silo have sent.");

    public static void MessageSent() => Messages.Add(1);

    /// <returns>The present moment; 0: nobody wants to know.</returns>
    public static long Now(bool isWanted) => isWanted ? Stopwatch.GetTimestamp() : 0;

    public static bool MeasuresCommands => Queued.Enabled || Committed.Enabled;

    public static bool MeasuresWrites => Written.Enabled || Entries.Enabled;

    /// <returns>When the loop has taken it.</returns>
    public static long Taken(long postedAt)
    {
        if (postedAt == 0)
            return 0;
        long now = Stopwatch.GetTimestamp();
        Queued.Record(Stopwatch.GetElapsedTime(postedAt, now).TotalSeconds);
        return now;
    }

    public static void Applied(long takenAt)
    {
        if (takenAt != 0)
            Committed.Record(Stopwatch.GetElapsedTime(takenAt).TotalSeconds);
    }

    public static void WriteEnded(long begunAt, int entries)
    {
        if (begunAt == 0)
            return;
        Written.Record(Stopwatch.GetElapsedTime(begunAt).TotalSeconds);
        Entries.Record(entries);
    }
}
