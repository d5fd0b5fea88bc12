using Coordinator.Client.Settings;
using Cronos;

namespace Coordinator.Hosting.Planning;

/// <summary>
/// The moments at which a job is due: a cron expression in a time zone, or an interval. All instances find the same ones, however often they
/// are started, as an interval counts from midnight UTC of 1 January 1970 and not from a start.
/// </summary>
internal sealed class JobSchedule
{
    public const string Examples = "\"0 2 * * *\" (at 02:00), \"*/5 * * * *\" (every five minutes), \"@hourly\", \"30s\" or \"2h\"";

    private static readonly TimeSpan IntervalMin = TimeSpan.FromSeconds(1);

    /// <summary>To look back: each so long that a few moments are in it, if there was none in the one before.</summary>
    private static readonly TimeSpan[] Windows =
        [TimeSpan.FromMinutes(1), TimeSpan.FromHours(1), TimeSpan.FromDays(1), TimeSpan.FromDays(32), TimeSpan.FromDays(366), TimeSpan.FromDays(40 * 366)];

    private readonly CronExpression? _cron;
    private readonly TimeSpan _interval;
    private readonly TimeZoneInfo _zone;

    private JobSchedule(string text, CronExpression? cron, TimeSpan interval, TimeZoneInfo zone) =>
        (Text, _cron, _interval, _zone) = (text, cron, interval, zone);

    /// <summary>Says all that decides when the job is due: two instances with one text agree.</summary>
    public string Text { get; }

    /// <param name="job">Decides what an H in the expression stands for, so that jobs of one schedule are spread.</param>
    /// <exception cref="FormatException">Says what is wrong, and with what.</exception>
    public static JobSchedule Parse(string schedule, string timeZone, string job)
    {
        string text = string.Join(' ', schedule.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries));
        TimeZoneInfo zone = FindZone(timeZone);
        if (DurationText.Parse(text) is { } interval)
        {
            return interval >= IntervalMin
                ? new JobSchedule(text, null, interval, zone)
                : throw new FormatException($"Schedule is \"{text}\": an interval is 1s at the least.");
        }
        CronExpression cron = ParseCron(text, job);
        if (cron.GetNextOccurrence(DateTimeOffset.UnixEpoch, zone) is null)
            throw new FormatException($"Schedule is \"{text}\", which is never: there is no such day.");
        return new JobSchedule(zone == TimeZoneInfo.Utc ? text : $"{text} {timeZone.Trim()}", cron, default, zone);
    }

    /// <summary>The first moment after that one; null: there is none.</summary>
    public DateTimeOffset? After(DateTimeOffset time) => _cron is null
        ? Multiple(time, 1)
        : Next(_cron, time);

    /// <summary>The last moment up to that one, itself included; null: there was none.</summary>
    public DateTimeOffset? UpTo(DateTimeOffset time) => _cron is null ? Multiple(time, 0) : Last(_cron, time);

    /// <summary>As a clock on the wall there shows it.</summary>
    public DateTimeOffset InZone(DateTimeOffset time) => TimeZoneInfo.ConvertTime(time, _zone);

    /// <summary>
    /// By looking ahead from before: what Cronos finds by looking back is not the same where clocks leave out an hour.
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

    /// <summary>Where clocks change, Cronos may answer with the very moment that it was asked about, or one before: then it is asked again from later on.</summary>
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
            throw new FormatException($"Schedule is missing. It is a cron expression or an interval, such as {Examples}.");
        if (!text.StartsWith('@') && fields.Length is not (5 or 6))
        {
            string hint = fields.Length == 7 ? " The year that Quartz has as a seventh is none of them." : "";
            throw new FormatException(
                $"Schedule is \"{text}\". A cron expression has five fields (minute, hour, day of the month, month, day of the week), or six "
                + $"with the second before them.{hint} Examples are {Examples}.");
        }
        try
        {
            CronFormat format = fields.Length == 6 ? CronFormat.IncludeSeconds : CronFormat.Standard;
            try
            {
                return CronExpression.Parse(text, format);
            }
            // It has an H. To give a seed in any case would spread "@daily", too.
            catch (MissingSeedException)
            {
                return CronExpression.Parse(text, format, SeedOf(job));
            }
        }
        catch (CronFormatException e)
        {
            // Which field, and what it may be, comes last.
            string problem = e.Message[(e.Message.IndexOf(". ", StringComparison.Ordinal) + 1)..].Trim();
            throw new FormatException($"Schedule is \"{text}\", which is no cron expression. {problem}", e);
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
                $"TimeZone is \"{name}\", which this machine doesn't know. Names are such as \"Europe/Berlin\"; a small container image may need the package tzdata.", e);
        }
    }

    /// <summary>The same in every process, which .NET's own hashes are not.</summary>
    private static int SeedOf(string job)
    {
        uint hash = 2166136261;
        foreach (char c in job)
            hash = (hash ^ c) * 16777619;
        return (int)(hash & int.MaxValue);
    }
}
