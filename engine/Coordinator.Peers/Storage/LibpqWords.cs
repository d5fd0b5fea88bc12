using System.Text;

namespace Coordinator.Grains.Storage;

/// <summary>
/// The form that psql and other programs of libpq take: <c>host=localhost password='two words' sslmode=require</c>.
/// </summary>
internal static class LibpqWords
{
    /// <summary>Null if the text is not of this form.</summary>
    public static IReadOnlyList<KeyValuePair<string, string>>? Read(string text)
    {
        List<KeyValuePair<string, string>> words = [];
        int at = 0;
        while (SkipSpace(text, ref at))
        {
            int equals = text.IndexOf('=', at);
            string name = equals < 0 ? "" : text[at..equals].Trim();
            if (!LibpqSettings.IsKnown(name))
            {
                return null;
            }

            at = equals + 1;
            SkipSpace(text, ref at);
            bool isQuoted = at < text.Length && text[at] == '\'';
            if (ReadValue(text, isQuoted, ref at) is not { } value)
            {
                return null;
            }

            // In Npgsql's form a ; ends a setting. Here it may only stand in a password.
            if (!isQuoted && value.Contains(';', StringComparison.Ordinal) && name != "password")
            {
                return null;
            }

            words.Add(new(name, value));
        }

        // One setting alone reads the same in both forms.
        return words.Count > 1 ? words : null;
    }

    private static bool SkipSpace(string text, ref int at)
    {
        while (at < text.Length && char.IsWhiteSpace(text[at]))
        {
            at++;
        }

        return at < text.Length;
    }

    // A backslash takes the next character as it is, in quotes and outside of them. Null: a quote is missing.
    private static string? ReadValue(string text, bool isQuoted, ref int at)
    {
        StringBuilder value = new();
        for (at += isQuoted ? 1 : 0; at < text.Length; at++)
        {
            if (isQuoted ? text[at] == '\'' : char.IsWhiteSpace(text[at]))
            {
                at++;
                return value.ToString();
            }

            if (text[at] == '\\' && at + 1 < text.Length)
            {
                at++;
            }

            value.Append(text[at]);
        }

        return isQuoted ? null : value.ToString();
    }
}
