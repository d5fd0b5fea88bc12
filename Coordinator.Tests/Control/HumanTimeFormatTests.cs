using Coordinator.Control;

namespace Coordinator.Tests.Control;

/// <summary>Tests parsing the times that users type, and the text that shows how a time was interpreted.</summary>
public sealed class HumanTimeFormatTests
{
    private static readonly TimeZoneInfo Berlin = TimeZoneInfo.FindSystemTimeZoneById("Europe/Berlin");

    /// <summary>The current time, which is 03:00 in Berlin.</summary>
    private static readonly DateTimeOffset Now = new(2026, 12, 22, 2, 0, 0, TimeSpan.Zero);

    [Theory]
    [InlineData("2026-12-20 14:00", "2026-12-20 14:00:00 +01:00")]
    [InlineData("2026-12-20T14:00:05", "2026-12-20 14:00:05 +01:00")]
    [InlineData("2026-12-20", "2026-12-20 00:00:00 +01:00")]
    [InlineData("2026-7-1 9:05", "2026-07-01 09:05:00 +02:00")]
    [InlineData("20.12.2026 14:00", "2026-12-20 14:00:00 +01:00")]
    [InlineData("20.12.2026, 14:00", "2026-12-20 14:00:00 +01:00")]
    [InlineData("20 Dec 2026 14:00", "2026-12-20 14:00:00 +01:00")]
    [InlineData("Dec 20 2026 2pm", "2026-12-20 14:00:00 +01:00")]
    [InlineData("October 5 2026 at 14:00", "2026-10-05 14:00:00 +02:00")]
    [InlineData("02:13", "2026-12-22 02:13:00 +01:00")]
    [InlineData("2:13 am", "2026-12-22 02:13:00 +01:00")]
    [InlineData("18:30", "2026-12-21 18:30:00 +01:00")]
    [InlineData("today 02:13", "2026-12-22 02:13:00 +01:00")]
    [InlineData("yesterday 18:30", "2026-12-21 18:30:00 +01:00")]
    [InlineData("yesterday", "2026-12-21 00:00:00 +01:00")]
    [InlineData("1h ago", "2026-12-22 02:00:00 +01:00")]
    [InlineData("1h", "2026-12-22 02:00:00 +01:00")]
    [InlineData("1h30m", "2026-12-22 01:30:00 +01:00")]
    [InlineData("2 days", "2026-12-20 03:00:00 +01:00")]
    [InlineData("2am", "2026-12-22 02:00:00 +01:00")]
    [InlineData("now", "2026-12-22 03:00:00 +01:00")]
    public void A_time_without_a_zone_uses_the_local_time_zone(string text, string taken)
    {
        ParsedTime time = HumanTimeFormat.Parse(text, Now, Berlin);
        Assert.Equal($"{taken} (this machine's time zone, Europe/Berlin)", time.ToString());
    }

    [Theory]
    [InlineData("2026-12-20T13:00:00Z", "2026-12-20 13:00:00 +00:00")]
    [InlineData("2026-12-20 13:00 UTC", "2026-12-20 13:00:00 +00:00")]
    [InlineData("2026-12-20T14:00:00.5+01:00", "2026-12-20 14:00:00 +01:00")]
    [InlineData("2026-12-20 14:00 -0530", "2026-12-20 14:00:00 -05:30")]
    [InlineData("2026-12-20 14:00 UTC+2", "2026-12-20 14:00:00 +02:00")]
    [InlineData("2026-12-20 14:00 America/New_York", "2026-12-20 14:00:00 -05:00 (America/New_York)")]
    // In New York it is still the previous day.
    [InlineData("22:00 America/New_York", "2026-12-20 22:00:00 -05:00 (America/New_York)")]
    [InlineData("01:30Z", "2026-12-22 01:30:00 +00:00")]
    public void An_explicit_time_zone_is_honored(string text, string taken) =>
        Assert.Equal(taken, HumanTimeFormat.Parse(text, Now, Berlin).ToString());

    [Theory]
    [InlineData("12/20/2026 14:00", "is not a valid time. Use")]
    [InlineData("25:00", "is not a valid time. Use")]
    [InlineData("2026-12-20 14:00 Atlantis", "is not a valid time. Use")]
    [InlineData("", "is not a valid time. Use")]
    [InlineData("2026-03-29 02:30", "2026-03-29 02:30 does not exist in Europe/Berlin")]
    [InlineData("2026-10-25 02:30", "Use \"2026-10-25 02:30:00 +02:00\" or \"2026-10-25 02:30:00 +01:00\"")]
    public void An_invalid_or_ambiguous_time_is_rejected_with_guidance(string text, string reported) =>
        Assert.Contains(reported, Assert.Throws<FormatException>(() => HumanTimeFormat.Parse(text, Now, Berlin)).Message, StringComparison.Ordinal);
}
