using System.Text;

namespace Coordinator.Silo.Links;

/// <summary>
/// Detects whether two silos' cluster secrets differ only in formatting, such as quotes or a trailing line break. This
/// class checks the connecting silo's authentication proof against differently formatted versions of the local secret.
/// A caller that does not know the secret therefore learns nothing.
/// </summary>
internal static class SecretFormatMismatchDetector
{
    private static readonly (string Before, string After, string Name)[] Surroundings =
    [
        ("", "", "nothing around it"),
        ("", "\n", "a trailing line break"),
        ("", "\r", "a trailing carriage return (from a Windows line break)"),
        ("", "\r\n", "a trailing Windows line break"),
        ("", " ", "a trailing space"),
        (" ", "", "a leading space"),
        ("\"", "\"", "double quotes around it"),
        ("'", "'", "single quotes around it"),
        ("\"", "\"\n", "double quotes around it and a line break"),
        ("'", "'\n", "single quotes around it and a line break"),
        ("\"", "\"\r", "double quotes around it and a carriage return"),
        ("'", "'\r", "single quotes around it and a carriage return"),
        ("\u00EF\u00BB\u00BF", "", "a leading byte order mark"),
    ];

    /// <summary>Finds how the connecting silo's secret is formatted differently from the local secret.</summary>
    /// <returns>
    /// A description of each side's formatting, or null if the secrets differ in more than formatting.
    /// </returns>
    public static (string Own, string Callers)? Find(ReadOnlyMemory<byte> own, Func<ReadOnlyMemory<byte>, bool> isCallers)
    {
        // Latin-1 maps each byte to one character and back without loss.
        string text = Encoding.Latin1.GetString(own.Span);
        string core = text.Trim('\u00EF', '\u00BB', '\u00BF').Trim();
        if (core.Length > 1 && core[0] == core[^1] && core[0] is '"' or '\'')
            core = core[1..^1];
        string ownName = Surroundings.FirstOrDefault(one => one.Before + core + one.After == text).Name ?? "other characters around it";
        string lines = core.ReplaceLineEndings("\n");
        foreach ((string before, string after, string name) in Surroundings)
        {
            foreach (string inner in new[] { core, lines, lines.ReplaceLineEndings("\r\n") }.Distinct())
            {
                if (isCallers(Encoding.Latin1.GetBytes(before + inner + after)))
                    return (ownName, inner == core ? name : $"different line breaks inside it, and {name}");
            }
        }
        return null;
    }
}
