namespace Coordinator.Client.Settings;

/// <summary>
/// Cleans up settings as people write them: line ends of Windows, quotes around a value, and ~ for the home folder.
/// </summary>
internal static class SettingText
{
    private static readonly char[] Unseen = ['\uFEFF', '\u200B', '\0'];
    private static readonly string[] Homes = ["~", "$HOME", "${HOME}", "%USERPROFILE%"];

    public static string Clean(string text)
    {
        text = text.Trim().Trim(Unseen).Trim();
        return text is ['"', .. var inner, '"'] && !inner.Contains('"', StringComparison.Ordinal) ? inner.Trim()
            : text is ['\'', .. var plain, '\''] && !plain.Contains('\'', StringComparison.Ordinal) ? plain.Trim()
            : text;
    }

    /// <summary>The absolute path that a setting means.</summary>
    /// <param name="text">Relative to the caller's directory.</param>
    /// <param name="asItStands">
    /// The path taken literally, if such a file or folder exists: earlier versions did not clean up. Otherwise null.
    /// </param>
    public static string ResolvePath(string text, out string? asItStands)
    {
        string path = Path.GetFullPath(WithHome(Clean(text)));
        string literal = Path.GetFullPath(text);
        asItStands = literal != path && (File.Exists(literal) || HasFiles(literal)) ? literal : null;
        return path;
    }

    /// <summary>For a message: shows line ends as \r and \n.</summary>
    public static string Printable(string text) =>
        text.Replace("\r", "\\r", StringComparison.Ordinal).Replace("\n", "\\n", StringComparison.Ordinal);

    private static string WithHome(string path)
    {
        string? home = Homes.FirstOrDefault(name =>
            path.StartsWith(name, StringComparison.Ordinal) && (path.Length == name.Length || path[name.Length] is '/' or '\\'));
        return home is null
            ? path
            : Environment.GetFolderPath(Environment.SpecialFolder.UserProfile, Environment.SpecialFolderOption.DoNotVerify)
                + path[home.Length..];
    }

    private static bool HasFiles(string folder) =>
        Directory.Exists(folder) && Directory.EnumerateFileSystemEntries(folder).Any();
}
