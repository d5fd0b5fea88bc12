using System.Text.RegularExpressions;

namespace Coordinator.Tests.Guarantees.Signals;

/// <summary>Checks the levels of the entries that Coordinator's own categories wrote to a console log.</summary>
internal static partial class LogAssert
{
    /// <summary>This warning measures the machine, and not the event. Three starting servers can saturate it.</summary>
    private const string ProcessPaused = "[3012]";

    public static void Matches(EventKind kind, string log)
    {
        if (kind == EventKind.NeedsOperator)
        {
            Assert.NotEmpty(Find(log, "crit"));
            return;
        }

        string[] serious = kind == EventKind.Planned ? Find(log, "fail", "crit") : Find(log, "crit");
        Assert.True(serious.Length == 0, $"The event needs no operator, but logged:\n{string.Join('\n', serious)}");

        // A slow machine can also cause other true warnings, so this failure is not final.
        string[] warnings = kind == EventKind.Planned ? [.. Find(log, "warn").Where(entry => !entry.Contains(ProcessPaused, StringComparison.Ordinal))] : [];
        TimingAssert.True(warnings.Length == 0, $"A planned event logged warnings:\n{string.Join('\n', warnings)}");
    }

    private static string[] Find(string log, params string[] levels) =>
        [.. Entry().Matches(log).Where(entry => levels.Contains(entry.Groups["level"].Value)).Select(entry => entry.Value)];

    // The message follows on the same line or on the next one.
    [GeneratedRegex(@"\b(?<level>warn|fail|crit): Coordinator[\w.]*\[\d+\]\s+.*")]
    private static partial Regex Entry();
}
