using Coordinator.Client.Settings;
using Cronos;

namespace Coordinator.Hosting.Planning;

/// <summary>
/// The times at which a job is due, defined by a cron expression in a time zone or by an interval. An interval counts
/// from the Unix epoch instead of the process start, so all instances compute the same times.
/// </summary>
internal sealed class JobSchedule
{
    public const string Examples = "\"0 2 * * *\" (at 02:00), \"*/5 * * * *\" (every five minutes), \"@hourly\", \"30s\" or \"2h\"";

    private static readonly TimeSpan MinInterval = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The lookback periods for finding a schedule's most recent occurrence, from shortest to longest. A longer period
    /// is searched only if the previous period contained no occurrence. This keeps the number of examined occurrences
    /// small.
    /// </summary>
    private static readonly TimeSpan[] Windows =
        [TimeSpan.FromMinutes(1), TimeSpan.FromHours(1), TimeSpan.FromDays(1), TimeSpan.FromDays(32), TimeSpan.FromDays(366), TimeSpan.FromDays(40 * 366)];

    private readonly CronExpression? _cron;
    private readonly TimeSpan _interval;
    private readonly TimeZoneInfo _zone;

    private JobSchedule(string text, CronExpression? cron, TimeSpan interval, TimeZoneInfo zone) =>
        (Text, _cron, _interval, _zone) = (text, cron, interval, zone);

    /// <summary>The canonical text of the schedule. Instances with the same text compute the same due times.</summary>
    public string Text { get; }

    /// <summary>Parses a schedule.</summary>
    /// <param name="job">
    /// The job name, which seeds any <c>H</c> field so that jobs with the same schedule are spread out.
    /// </param>
    /// <exception cref="FormatException">
    /// The schedule or time zone is invalid. The message identifies the problem.
    /// </exception>
    public static JobSchedule Parse(string schedule, string timeZone, string job)
    {
        string text = string.Join(' ', schedule.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries));
        TimeZoneInfo zone = FindZone(timeZone);
        if (DurationText.Parse(text) is { } interval)
        {
            return interval >= MinInterval
                ? new JobSchedule(text, null, interval, zone)
                : throw new FormatException($"Schedule \"{text}\" is too short. The minimum interval is 1s.");
        }
        CronExpression cron = ParseCron(text, job);
        if (cron.GetNextOccurrence(DateTimeOffset.UnixEpoch, zone) is null)
            throw new FormatException($"Schedule \"{text}\" never occurs because the date does not exist.");
        return new JobSchedule(zone == TimeZoneInfo.Utc ? text : $"{text} {timeZone.Trim()}", cron, default, zone);
    }

    /// <summary>
    /// Returns the first occurrence after <paramref name="time"/>, or <see langword="null"/> if there is none.
    /// </summary>
    public DateTimeOffset? After(DateTimeOffset time) => _cron is null
        ? Multiple(time, 1)
        : Next(_cron, time);

    /// <summary>
    /// Returns the last occurrence at or before <paramref name="time"/>, or <see langword="null"/> if there is none.
    /// </summary>
    public DateTimeOffset? UpTo(DateTimeOffset time) => _cron is null ? Multiple(time, 0) : Last(_cron, time);

    /// <summary>Converts a time to the schedule's time zone.</summary>
    public DateTimeOffset InZone(DateTimeOffset time) => TimeZoneInfo.ConvertTime(time, _zone);

    /// <summary>
    /// Finds the last occurrence by searching forward from an earlier time. The backward search of the Cronos library
    /// is not used, because it gives different results when daylight saving skips an hour.
    /// </summary>
    private DateTimeOffset? Last(CronExpression cron, DateTimeOffset time)
    {
        foreach (TimeSpan window in Windows)
        {
            DateTimeOffset? last = null;
            DateTimeOffset from = time > DateTimeOffset.UnixEpoch + window ? time - window : DateTimeOffset.UnixEpoch;
            for (DateTimeOffset? next = Next(cron, from); next <= time; next = Next(cron, next.Value))
                last = next;
            if (last is not null)
                return last;
        }
        return null;
    }

    /// <summary>
    /// Finds the next occurrence. Around a daylight saving transition, Cronos can return the given time or an earlier
    /// one, so the search is repeated from a later time.
    /// </summary>
    private DateTimeOffset? Next(CronExpression cron, DateTimeOffset after)
    {
        DateTimeOffset? next = cron.GetNextOccurrence(after, _zone);
        for (DateTimeOffset from = after; next <= after; next = cron.GetNextOccurrence(from, _zone))
            from = from.AddMinutes(1);
        return next;
    }

    private DateTimeOffset Multiple(DateTimeOffset time, int more)
    {
        long since = (time - DateTimeOffset.UnixEpoch).Ticks;
        return InZone(DateTimeOffset.UnixEpoch.AddTicks((Math.DivRem(since, _interval.Ticks).Quotient + more) * _interval.Ticks));
    }

    private static CronExpression ParseCron(string text, string job)
    {
        string[] fields = text.Split(' ');
        if (text.Length == 0)
            throw new FormatException($"Schedule is required. Specify a cron expression or an interval, such as {Examples}.");
        if (!text.StartsWith('@') && fields.Length is not (5 or 6))
        {
            string hint = fields.Length == 7 ? " The seventh field of Quartz (the year) is not supported." : "";
            throw new FormatException(
                $"Schedule \"{text}\" is invalid. A cron expression has five fields (minute, hour, day of the month, month, day of the week), or six "
                    + $"with the second first.{hint} Examples: {Examples}.");
        }
        try
        {
            CronFormat format = fields.Length == 6 ? CronFormat.IncludeSeconds : CronFormat.Standard;
            try
            {
                return CronExpression.Parse(text, format);
            }
            // The cron expression contains the H (hash) character, which needs a seed. The seed is passed only for such
            // expressions, because a seed would also randomize macros such as "@daily".
            catch (MissingSeedException)
            {
                return CronExpression.Parse(text, format, SeedOf(job));
            }
        }
        catch (CronFormatException e)
        {
            // Keep only the end of the Cronos message, which names the invalid field and its allowed values.
            string problem = e.Message[(e.Message.IndexOf(". ", StringComparison.Ordinal) + 1)..].Trim();
            throw new FormatException($"Schedule \"{text}\" is not a valid cron expression. {problem}", e);
        }
    }

    private static TimeZoneInfo FindZone(string name)
    {
        if (name.Trim().ToUpperInvariant() is "" or "UTC")
            return TimeZoneInfo.Utc;
        try
        {
            return TimeZoneInfo.FindSystemTimeZoneById(name.Trim());
        }
        catch (Exception e) when (e is TimeZoneNotFoundException or InvalidTimeZoneException or System.Security.SecurityException)
        {
            throw new FormatException(
                $"TimeZone \"{name}\" was not found on this machine. Use a name such as \"Europe/Berlin\". "
                + $"A minimal container image might need the tzdata package.", e);
        }
    }

    /// <summary>Computes a hash that is the same in every process, unlike .NET's string hash codes.</summary>
    private static int SeedOf(string job)
    {
        uint hash = 2166136261;
        foreach (char c in job)
            hash = (hash ^ c) * 16777619;
        return (int)(hash & int.MaxValue);
    }
}
