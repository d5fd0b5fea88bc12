using System.CommandLine;
using Coordinator.Client;

namespace Coordinator.Control;

/// <summary>A change of a configuration key, in the form that coordctl prints.</summary>
internal sealed record ConfigChangeOutput(
    ConfigChangeKind Kind, string Key, ConfigEntryOutput? Before, ConfigEntryOutput? Now, long? Revision, DateTimeOffset? At = null)
{
    public static ConfigChangeOutput Of(ConfigChange change, ConfigUpdate update) => new(
        change.Kind, change.Key, change.Previous is { } before
            ? ConfigEntryOutput.Of(before)
            : null, change.Entry is { } now ? ConfigEntryOutput.Of(now) : null, update.Revision, update.At);

    public void Write(ParseResult parsed)
    {
        if (CommandOutputWriter.IsJson(parsed))
        {
            CommandOutputWriter.WriteJson(this);
            return;
        }
        string at = (At is { } time ? $"{HumanTimeFormat.Format(time)}  " : "") + (Revision is { } revision ? $"{revision}  " : "");
        if (Before is not null)
            WriteLine('-', $"{at}{Key}", Before.Listed);
        if (Kind == ConfigChangeKind.Put && Now is not null)
            WriteLine('+', $"{at}{Key}", Now.Listed);
        else if (Before is null)
            WriteLine('-', $"{at}{Key}", null);
    }

    /// <summary>Prints one line of a diff.</summary>
    /// <param name="value">The value, or null if it is unknown.</param>
    public static void WriteLine(char sign, string key, string? value) =>
        Console.WriteLine(CommandOutputWriter.Printable(value is null ? $"{sign} {key}" : $"{sign} {key} = {value}"));
}
