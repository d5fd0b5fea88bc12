using System.Collections.Concurrent;

namespace Coordinator.Benchmarks.Matrix;

internal enum ClientProbeEventKind
{
    Wrote,
    Read,
    Watched,
    HoldsLock,
    LostLock,
    ReadStaleValue,
}

/// <summary>
/// Records when each client made progress, in seconds since its creation. A client is identified by the letter of its
/// machine, and a set of clients by a string of letters. This type is thread-safe.
/// </summary>
internal sealed class ClientProgressRecorder(TimeProvider time)
{
    private const string Prefix = "probe ";

    private readonly long _startedAt = time.GetTimestamp();
    private readonly ConcurrentQueue<(double At, char Client, ClientProbeEventKind Kind)> _events = [];

    public double Now => time.GetElapsedTime(_startedAt).TotalSeconds;

    public static string LineOf(ClientProbeEventKind kind) => Prefix + kind;

    /// <summary>Records a line of <see cref="LineOf"/>, and returns false for any other line.</summary>
    public bool TryRecord(char client, string line)
    {
        if (!line.StartsWith(Prefix, StringComparison.Ordinal) || !Enum.TryParse(line.AsSpan(Prefix.Length), out ClientProbeEventKind kind))
            return false;
        _events.Enqueue((Now, client, kind));
        return true;
    }

    public int Count(string clients, ClientProbeEventKind kind, double from) => TimesOf(clients, kind, from).Count();

    /// <summary>
    /// Returns the longest interval between a time and now in which none of the clients had the event.
    /// </summary>
    public double LongestGap(string clients, ClientProbeEventKind kind, double from)
    {
        double[] times = [from, .. TimesOf(clients, kind, from).Order(), Now];
        return times.Zip(times.Skip(1), (earlier, later) => later - earlier).Max();
    }

    /// <summary>
    /// Returns the longest interval between a time and now in which one of the clients lacked the event.
    /// </summary>
    public double LongestGapOfAny(string clients, ClientProbeEventKind kind, double from) => clients.Max(client => LongestGap($"{client}", kind, from));

    public IEnumerable<double> TimesOf(string clients, ClientProbeEventKind kind, double from) =>
        _events.Where(one => one.At >= from && one.Kind == kind && clients.Contains(one.Client)).Select(one => one.At);
}
