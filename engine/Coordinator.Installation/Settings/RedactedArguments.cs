namespace Coordinator.Installation;

/// <summary>Command-line arguments for a message, without what may be a password or a piece of one.</summary>
internal static class RedactedArguments
{
    public const string Hidden = "…";

    private static readonly string[] Secrets = ["ConnectionString", "Database", "Secret", "Password", "Token"];

    public static string All(IReadOnlyList<string> words) =>
        string.Join(' ', Enumerable.Range(0, words.Count).Select(at => One(words, at)));

    public static string One(IReadOnlyList<string> words, int at)
    {
        string word = words[at];
        if (word.StartsWith("--", StringComparison.Ordinal))
            return word.Split('=')[0] is var name && name.Contains('@', StringComparison.Ordinal) ? Hidden : name;

        // A value that the shell has cut at its spaces is several words.
        bool followsSecret = words.Take(at).Any(before =>
            Secrets.Any(secret => before.Contains(secret, StringComparison.OrdinalIgnoreCase)));
        return followsSecret || word.AsSpan().IndexOfAny('=', '@', ';') >= 0 ? Hidden : word;
    }
}
