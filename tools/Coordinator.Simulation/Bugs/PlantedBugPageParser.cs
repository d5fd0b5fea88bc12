using System.Globalization;
using System.Text.RegularExpressions;
using Coordinator.Simulation.Storage;

namespace Coordinator.Simulation.Bugs;

/// <summary>
/// Parses a Markdown page that defines planted bugs, which are deliberate bugs that the simulator must detect.
/// </summary>
/// <remarks>
/// Each bug starts with a heading that contains the bug's name. One line then lists the broken safety rule, the seed
/// and the invariant that detects the bug. A source diff defines the bug. A bug in the simulated storage has the name
/// of a switch instead of a diff.
/// </remarks>
internal static partial class PlantedBugPageParser
{
    private const string Heading = "## ";
    private const string FileMark = "@@ ";

    public static IEnumerable<PlantedBug> Read(string page, string[] lines)
    {
        int next = Array.FindIndex(lines, line => line.StartsWith(Heading, StringComparison.Ordinal));
        while (next >= 0)
        {
            int begin = next;
            next = Array.FindIndex(lines, begin + 1, line => line.StartsWith(Heading, StringComparison.Ordinal));
            string[] entry = lines[(begin + 1)..(next < 0 ? lines.Length : next)];
            yield return ReadBug(lines[begin][Heading.Length..], entry)
                ?? throw new FormatException($"{page}: the entry \"{lines[begin]}\" is not a valid bug description.");
        }
    }

    private static PlantedBug? ReadBug(string name, string[] lines)
    {
        Match about = lines.Select(line => About().Match(line)).FirstOrDefault(match => match.Success, Match.Empty);
        SourceChange[] changes = [.. ReadChanges(lines)];
        string switchName = about.Groups["switch"].Value;
        if (!about.Success || (changes.Length == 0) == (switchName.Length == 0))
            return null;
        return new PlantedBug
        {
            Name = name,
            Rule = about.Groups["rule"].Value,
            NoticedBy = about.Groups["invariant"].Value.Split("* or *"),
            Seed = ulong.Parse(about.Groups["seed"].Value, CultureInfo.InvariantCulture),
            Changes = changes,
            Storage = switchName.Length == 0 ? PlantedStorageBugs.None : PlantedStorageBugs.Only(switchName),
        };
    }

    private static IEnumerable<SourceChange> ReadChanges(string[] lines)
    {
        string[] diff = [.. lines.SkipWhile(line => line != "```diff").Skip(1).TakeWhile(line => line != "```")];
        for (int begin = 0; begin < diff.Length;)
        {
            int end = Array.FindIndex(diff, begin + 1, line => line.StartsWith(FileMark, StringComparison.Ordinal));
            end = end < 0 ? diff.Length : end;
            string[] change = diff[(begin + 1)..end];
            yield return new SourceChange(
                diff[begin][FileMark.Length..],
                [.. change.Where(line => !line.StartsWith('+')).Select(WithoutMark)],
                [.. change.Where(line => !line.StartsWith('-')).Select(WithoutMark)]);
            begin = end;
        }
    }

    private static string WithoutMark(string line) => line.Length == 0 ? line : line[1..];

    [GeneratedRegex(@"^Breaks (?<rule>.+)\. Seed (?<seed>\d+) shows it: \*(?<invariant>.+)\*\.( Switch: (?<switch>\w+)\.)?$")]
    private static partial Regex About();
}
