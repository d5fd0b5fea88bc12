using System.CommandLine;
using System.CommandLine.Parsing;

namespace Coordinator.Control;

/// <summary>
/// Creates options and arguments that take a time. The interpreted time is printed on standard error, so that a
/// time zone mistake does not go unnoticed.
/// </summary>
internal static class TimeOptionFactory
{
    public static Option<ParsedTime?> Create(string name, string description) => new(name)
    {
        Description = $"{description} Examples: {HumanTimeFormat.Examples}. The default time zone is this machine's.",
        HelpName = "time",
        CustomParser = Parse,
    };

    public static Argument<ParsedTime?> CreateArgument(string name, string description) => new(name)
    {
        Description = $"{description} The default time zone is this machine's.",
        Arity = ArgumentArity.ExactlyOne,
        CustomParser = Parse,
    };

    /// <summary>Reads an option and prints its interpretation.</summary>
    /// <returns>The time, or null if the option was omitted.</returns>
    public static DateTimeOffset? Read(ParseResult parsed, Option<ParsedTime?> option)
    {
        if (parsed.GetValue(option) is not { } time)
            return null;
        Console.Error.WriteLine($"coordctl: {option.Name} is {time}.");
        return time.At;
    }

    /// <summary>Formats a time as a query string parameter.</summary>
    public static string Query(string name, DateTimeOffset? time) => time is { } at ? $"&{name}={at.UtcDateTime:yyyy-MM-ddTHH:mm:ss.fff}Z" : "";

    private static ParsedTime? Parse(ArgumentResult argument)
    {
        try
        {
            DateTimeOffset now = DateTimeOffset.Now;
            ParsedTime time = HumanTimeFormat.Parse(argument.Tokens[0].Value, now, TimeZoneInfo.Local);
            if (time.At <= now)
                return time;
            argument.AddError($"{time} is in the future.");
        }
        catch (FormatException e)
        {
            argument.AddError(e.Message);
        }
        return null;
    }
}
