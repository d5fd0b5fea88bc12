using System.CommandLine;
using System.CommandLine.Parsing;
using System.Globalization;
using Coordinator.Client.Settings;

namespace Coordinator.Control;

/// <summary>Durations in arguments, and in what is shown.</summary>
internal static class Durations
{
    public static Option<TimeSpan?> Option(string name, string description, string examples = "30s, 1m30s or 500ms") => new(name)
    {
        Description = $"{description} Such as {examples}.",
        HelpName = "duration",
        CustomParser = Parse,
    };

    /// <summary>Short, for a person.</summary>
    public static string Format(TimeSpan duration) => duration switch
    {
        { TotalSeconds: < 1 } => $"{duration.TotalMilliseconds.ToString("0", CultureInfo.InvariantCulture)} ms",
        { TotalMinutes: < 1 } => $"{duration.TotalSeconds.ToString("0.#", CultureInfo.InvariantCulture)} s",
        { TotalHours: < 1 } => $"{duration.Minutes} min {duration.Seconds} s",
        { TotalDays: < 1 } => $"{duration.Hours} h {duration.Minutes} min",
        _ => $"{duration.Days} d {duration.Hours} h",
    };

    private static TimeSpan? Parse(ArgumentResult argument)
    {
        string text = argument.Tokens[0].Value;
        TimeSpan? parsed = DurationText.Parse(text);
        if (parsed is null)
            argument.AddError($"\"{text}\" is no duration: write {DurationText.Examples}.");
        return parsed;
    }
}
