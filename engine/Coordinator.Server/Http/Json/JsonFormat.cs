using System.Globalization;

namespace Coordinator.Server.Http;

/// <summary>Converts ids, durations and times to the values that responses contain.</summary>
internal static class JsonFormat
{
    /// <summary>Writes an id as a string, because it has 64 bits and some JSON parsers keep only 53.</summary>
    public static string Id(long id) => id.ToString(CultureInfo.InvariantCulture);

    public static decimal Seconds(long microseconds) => microseconds / 1_000_000m;

    /// <summary>Writes a time property.</summary>
    /// <param name="unixMs">The time, or 0 to omit the property because no time was recorded.</param>
    public static DateTimeOffset? Time(long unixMs) => unixMs == 0 ? null : DateTimeOffset.FromUnixTimeMilliseconds(unixMs);

    /// <summary>The age of an event. Log time pauses without a leader, so the time of day takes precedence.</summary>
    public static decimal SecondsAgo(long unixMs, long agoUs) =>
        Seconds(unixMs == 0 ? agoUs : Math.Max(0, TimeProvider.System.GetUtcNow().ToUnixTimeMilliseconds() - unixMs) * 1000);

    public static long? OmitZero(long number) => number == 0 ? null : number;

    public static string? OmitEmpty(string? text) => string.IsNullOrEmpty(text) ? null : text;
}
