using System.Diagnostics;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace Coordinator.Benchmarks.Matrix.Zones;

[JsonConverter(typeof(JsonStringEnumConverter<CallerOperation>))]
internal enum CallerOperation
{
    Write,
    Lock,
    Lease,
    JobRun,
}

[JsonConverter(typeof(JsonStringEnumConverter<CallerOutcome>))]
internal enum CallerOutcome
{
    /// <summary>The write was confirmed, the lock or lease was granted, or the run started.</summary>
    Succeeded,

    /// <summary>The cluster responded that the name has another holder, or that a grace period applies.</summary>
    Denied,

    /// <summary>The handle reported that the grant was still held.</summary>
    Held,

    /// <summary>The handle reported that the grant was lost.</summary>
    Lost,
}

/// <summary>
/// One result that a caller received. Times are seconds since the start of the run, on the monotonic clock that all
/// test machines share.
/// </summary>
/// <param name="Caller">The letter of the caller's machine.</param>
/// <param name="Number">The revision, fencing token or lease ID.</param>
/// <param name="From">A time before the caller sent the request or read the handle.</param>
/// <param name="To">A time after the caller had the result.</param>
internal sealed record CallerObservation(char Caller, CallerOperation Operation, CallerOutcome Outcome, string Name, long Number, double From, double To)
{
    private const string Prefix = "observed ";

    /// <summary>The due time of a job run.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public DateTimeOffset? ScheduledFor { get; init; }

    /// <summary>Returns the time in the run that started at the given <see cref="Stopwatch"/> timestamp.</summary>
    public static double Now(long origin) => Stopwatch.GetElapsedTime(origin).TotalSeconds;

    /// <summary>Parses a line of <see cref="ToLine"/>, and returns null for any other line.</summary>
    public static CallerObservation? Parse(string line) => line.StartsWith(Prefix, StringComparison.Ordinal) && line.EndsWith('}')
        ? JsonSerializer.Deserialize<CallerObservation>(line.AsSpan(Prefix.Length))
        : null;

    public string ToLine() => Prefix + JsonSerializer.Serialize(this);
}
