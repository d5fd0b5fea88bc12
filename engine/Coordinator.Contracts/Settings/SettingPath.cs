namespace Coordinator.Contracts.Settings;

/// <summary>
/// Maps keys to setting paths. The separators '/' (keys), ':' (.NET) and "__" (environment variables) are equivalent.
/// Paths are case-insensitive, as in all .NET configuration.
/// </summary>
internal static class SettingPath
{
    private const string Separator = ":";

    /// <summary>
    /// The name of the key that has the empty path. Its JSON object holds the top-level settings whose names cannot be
    /// part of a key, such as "//" or a literal "Db__Port".
    /// </summary>
    public const string RootKey = "@root";

    public static IReadOnlyList<string> Separators { get; } = ["/", Separator, "__"];

    /// <summary>Returns whether a name is empty or ends with a separator.</summary>
    public static bool IsPrefix(string name) => name.Length == 0 || Separators.Any(separator => name.EndsWith(separator, StringComparison.Ordinal));

    /// <summary>Normalizes a key prefix. An empty prefix matches all keys.</summary>
    /// <exception cref="ArgumentException">No valid key can have the prefix.</exception>
    public static string ToPrefix(string prefix)
    {
        ArgumentNullException.ThrowIfNull(prefix);
        // Remove a leading '/'. No key begins with that character, so the prefix would otherwise match nothing.
        string text = prefix.Trim().TrimStart('/');
        if (!IsPrefix(text))
            text += "/";
        return (ResourceName.PrefixProblem(text) ?? (text.Length > 0 ? ResourceName.Problem(text + "x") : null)) is { } problem
            ? throw new ArgumentException($"\"{prefix}\" is not a valid key prefix. {problem}", nameof(prefix))
            : text;
    }

    public static string Of(string key, string prefix) => key.AsSpan(prefix.Length) is RootKey ? "" : Of(key[prefix.Length..]);

    public static string Of(string name) =>
        name.Replace("__", Separator, StringComparison.Ordinal).Replace("/", Separator, StringComparison.Ordinal);

    /// <summary>Returns the path of a key, including the application's prefix.</summary>
    public static string OfWholeKey(string key) =>
        Of(key) is var path && path.AsSpan(path.LastIndexOf(':') + 1) is "" or RootKey ? ParentOf(path) ?? "" : path;

    /// <summary>Returns the part of a key before a segment, or null if the key has no such segment.</summary>
    public static string? PrefixBefore(string key, string segment)
    {
        for (int at = 0; (at = key.IndexOf(segment, at, StringComparison.OrdinalIgnoreCase)) >= 0; at++)
        {
            if (IsPrefix(key[..at]) && Split(Of(key[at..]))[0].Length == segment.Length)
                return key[..at];
        }
        return null;
    }

    public static string Join(string parent, string child) => parent.Length == 0 ? child : parent + Separator + child;

    public static string[] Split(string path) => path.Split(Separator);

    /// <summary>Returns the parent path, or null if the path has only one segment.</summary>
    public static string? ParentOf(string path) => path.LastIndexOf(':') is var at and >= 0 ? path[..at] : null;

    /// <summary>Returns the parent path, its parent and so on.</summary>
    public static IEnumerable<string> AncestorsOf(string path)
    {
        for (string? parent = ParentOf(path); parent is not null; parent = ParentOf(parent))
            yield return parent;
    }

    public static bool IsAtOrBelow(string path, string section) =>
        path.StartsWith(section, StringComparison.OrdinalIgnoreCase) && (path.Length == section.Length || path[section.Length] == ':');

    public static int Depth(string path) => path.Length == 0 ? 0 : path.AsSpan().Count(':') + 1;

    /// <summary>Returns the key for a new setting, using the same separator as the prefix.</summary>
    public static string ToKey(string prefix, string path)
    {
        string separator = prefix.EndsWith(':') ? ":" : prefix.EndsWith("__", StringComparison.Ordinal) ? "__" : "/";
        return prefix + (path.Length == 0 ? RootKey : Of(path).Replace(Separator, separator, StringComparison.Ordinal));
    }

    /// <summary>
    /// Returns whether the name can be used as one segment of a key. The name must be valid and must contain neither
    /// '/' nor "__".
    /// </summary>
    public static bool IsPart(string name) =>
        name != RootKey && !name.Contains('/') && !name.Contains("__", StringComparison.Ordinal) && ResourceName.Problem(name) is null;
}
