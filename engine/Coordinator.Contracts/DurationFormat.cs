namespace Coordinator.Contracts;

/// <summary>Formats durations for messages. This type is not intended for use by applications.</summary>
internal static class DurationFormat
{
    /// <summary>Returns a rounded duration with its unit, such as <c>2.5 s</c> or <c>10 min</c>.</summary>
    public static string Of(TimeSpan duration)
    {
        (double number, string unit) = Math.Abs(duration.TotalSeconds) switch
        {
            > 0 and < 1 => (duration.TotalMilliseconds, "ms"),
            < 120 => (duration.TotalSeconds, "s"),
            < 2 * 3_600 => (duration.TotalMinutes, "min"),
            < 48 * 3_600 => (duration.TotalHours, "h"),
            _ => (duration.TotalDays, "days"),
        };
        return FormattableString.Invariant($"{number:0.##} {unit}");
    }
}
