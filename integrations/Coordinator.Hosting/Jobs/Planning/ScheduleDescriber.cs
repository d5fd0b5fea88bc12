using System.Globalization;
using System.Text.RegularExpressions;

namespace Coordinator.Hosting.Planning;

/// <summary>Describes schedules in words, and explains the forms that other schedulers read differently.</summary>
internal static partial class ScheduleDescriber
{
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);
    private static readonly TimeSpan Day = TimeSpan.FromDays(1);

    /// <summary>Converts a time of day such as <c>02:00</c> to a cron expression.</summary>
    /// <returns><see langword="null"/> if the text is not a time of day with hours and minutes.</returns>
    public static string? AsDailyCron(string text) =>
        // On .NET 11, TimeOnly would read the interval 24:00 as midnight.
        TimeSpan.TryParseExact(text, @"h\:mm", CultureInfo.InvariantCulture, out TimeSpan time) ? CronOf(time) : null;

    public static string DescribeInterval(TimeSpan interval) =>
        $"every {Format(interval)}, counted from {(Divides(interval, Day) ? "midnight" : "1970-01-01 00:00")} UTC";

    /// <summary>Describes a valid cron expression or macro.</summary>
    /// <param name="isEitherDay">Whether a day must match only one of the two day fields.</param>
    public static string DescribeCron(string[] fields, bool isEitherDay)
    {
        if (fields is not [.., var minute, var hour, var day, var month, var weekday])
            return DescribeMacro(fields[0]);
        string second = fields.Length == 6 ? fields[0] : "0";
        string time = Array.TrueForAll([second, minute, hour], field => field.All(char.IsAsciiDigit))
            ? $"at {hour.PadLeft(2, '0')}:{minute.PadLeft(2, '0')}{(second == "0" ? "" : $":{second.PadLeft(2, '0')}")}"
            : $"at {(second == "0" ? "" : $"{DescribeField("second", second)} of ")}{DescribeField("minute", minute)} of {DescribeField("hour", hour)},";
        string days = (IsAny(day), IsAny(weekday)) switch
        {
            (true, true) => "every day",
            (false, true) => $"on day {day} of the month",
            (true, false) => $"on day {weekday} of the week",
            _ => $"on day {day} of the month {(isEitherDay ? "or" : "if it is also")} day {weekday} of the week",
        };
        return $"{time} {days}{(IsAny(month) ? "" : $" in month {month}")}";
    }

    /// <summary>Returns a warning for an interval that is easily misread, or <see langword="null"/>.</summary>
    /// <param name="hasEvery">Whether the schedule explicitly declares an interval with <c>@every</c>.</param>
    /// <param name="zone">The time zone that the user specified, or UTC.</param>
    public static string? WarnOfInterval(string text, TimeSpan interval, bool hasEvery, TimeZoneInfo zone)
    {
        string means = $"\"{text}\" means {DescribeInterval(interval)}";
        string keep = $"To keep this meaning, write \"@every {Format(interval)}\".";
        if (CapitalM().IsMatch(text))
            return $"{means}, because M means minutes. {keep} For months, write \"@monthly\" or a cron expression.";
        if (hasEvery)
            return null;
        int colons = text.Count(c => c == ':');
        if (interval < Day && (colons == 1 || (colons == 2 && interval >= Hour)))
            return $"{means}. {keep} For a daily time, write \"{CronOf(interval)}\".";
        if (colons == 1)
            return $"{means}. {keep}";
        if (!Divides(interval, Day))
        {
            string cron = interval < Day && Divides(Hour, interval) ? $"\"0 */{interval.Hours} * * *\"" : "a cron expression";
            return $"{means}, not from midnight or from the start of the application. {keep} For fixed times, write {cron}.";
        }
        bool isZoneIgnored = !Divides(interval, zone.BaseUtcOffset) || (zone.SupportsDaylightSavingTime && !Divides(interval, Hour));
        return isZoneIgnored ? $"{means}, because an interval ignores the time zone. {keep} For local times, write a cron expression." : null;
    }

    /// <summary>Returns a warning for a cron expression that is easily misread, or <see langword="null"/>.</summary>
    /// <param name="needsBothDays">Whether a day must match both day fields, unlike in cron.</param>
    public static string? WarnOfCron(string[] fields, bool needsBothDays)
    {
        string means = $"\"{string.Join(' ', fields)}\" means {DescribeCron(fields, isEitherDay: false)}";
        if (HintForAws(fields) is { Length: > 0 } hint)
            return $"{means}.{hint} To keep the current meaning, replace \"?\" with \"*\".";
        if (needsBothDays)
        {
            return $"{means}. In a crontab, only one of the two day fields must match. "
                + $"To keep this meaning, write \"{string.Join(' ', fields[..^1])} +{fields[^1]}\". For the crontab meaning, register one job per day field.";
        }
        return fields is [_, _, _, "?", _, [>= '0' and <= '9', ..]]
            ? $"{means}, where 1 is Monday. In Quartz, 1 is Sunday. Write the day's name instead, such as MON."
            : null;
    }

    /// <summary>
    /// Returns advice that starts with a space if the fields are in the format of AWS, or an empty string. AWS has no
    /// field for the second, ends with the year, and requires a question mark in one of the day fields.
    /// </summary>
    public static string HintForAws(string[] fields) => fields is [_, _, "?", _, _, _] or [_, _, _, _, "?", _]
        ? $" The first of six fields is the second. If this is an AWS expression, write \"{string.Join(' ', fields[..5]).Replace('?', '*')}\""
            + (fields[4].Any(char.IsAsciiDigit) ? ", but with a day name such as MON, because 1 is Sunday in AWS." : ".")
        : "";

    private static string DescribeMacro(string macro) => macro.ToUpperInvariant() switch
    {
        "@EVERY_SECOND" => "every second",
        "@EVERY_MINUTE" => "every minute",
        "@HOURLY" => "at minute 0 of every hour",
        "@DAILY" or "@MIDNIGHT" => "at 00:00 every day",
        "@WEEKLY" => "at 00:00 every Sunday",
        "@MONTHLY" => "at 00:00 on day 1 of the month",
        "@YEARLY" or "@ANNUALLY" => "at 00:00 on January 1",
        _ => macro,
    };

    private static string DescribeField(string unit, string field) => IsAny(field) ? $"every {unit}"
        : field.StartsWith("*/", StringComparison.Ordinal) ? $"every {unit} divisible by {field[2..]}"
        : $"{unit} {field}";

    private static bool IsAny(string field) => field is "*" or "?";

    private static bool Divides(TimeSpan part, TimeSpan whole) => whole.Ticks % part.Ticks == 0;

    private static string CronOf(TimeSpan time) => $"{(time.Seconds == 0 ? "" : $"{time.Seconds} ")}{time.Minutes} {time.Hours} * * *";

    private static string Format(TimeSpan interval)
    {
        (int Count, string Unit)[] parts =
            [(interval.Days, "d"), (interval.Hours, "h"), (interval.Minutes, "m"), (interval.Seconds, "s"), (interval.Milliseconds, "ms")];
        return string.Concat(parts.Where(part => part.Count > 0).Select(part => $"{part.Count}{part.Unit}"));
    }

    [GeneratedRegex(@"^\d+ ?M$")]
    private static partial Regex CapitalM();
}
