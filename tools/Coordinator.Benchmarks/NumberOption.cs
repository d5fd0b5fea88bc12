using System.Globalization;

namespace Coordinator.Benchmarks;

/// <summary>The command-line option of a benchmark that takes a single number.</summary>
internal sealed record NumberOption(string Name, int Default, int Min, int Max)
{
    public static readonly NumberOption Entries = new("--entries", Default: 10_000_000, Min: 100_000, Max: 1_000_000_000);
    public static readonly NumberOption Keys = new("--keys", Default: 1_000_000, Min: 10_000, Max: 10_000_000);
    public static readonly NumberOption Rounds = new("--rounds", Default: 5, Min: 1, Max: 1_000);
    public static readonly NumberOption Seconds = new("--seconds", Default: 3, Min: 1, Max: 600);

    /// <summary>Parses the arguments.</summary>
    /// <returns>The value, or <see langword="null"/> after printing the usage if the arguments are invalid.</returns>
    public int? Parse(string command, string[] words)
    {
        if (words.Length == 0)
            return Default;
        if (words is [var name, var text] && name == Name
            && int.TryParse(text, CultureInfo.InvariantCulture, out int number) && number >= Min && number <= Max)
        {
            return number;
        }

        Console.Error.WriteLine($"{command} accepts {Name} N, from {Min} to {Max}.");
        return null;
    }
}
