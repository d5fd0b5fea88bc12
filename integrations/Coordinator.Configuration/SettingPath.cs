using Coordinator.Contracts;

namespace Coordinator.Configuration;

/// <summary>
/// Maps keys to setting paths. The separators '/' (keys), ':' (.NET) and "__" (environment variables) are equivalent.
/// Paths are case-insensitive, as in all .NET configuration.
/// </summary>
internal static class SettingPath
{
    private const string Separator = ":";

    /// <summary>Normalizes a key prefix. An empty prefix matches all keys.</summary>
    /// <exception cref="ArgumentException">No valid key can have the prefix.</exception>
    public static string ToPrefix(string prefix)
    {
        ArgumentNullException.ThrowIfNull(prefix);
        // Remove a leading '/'. No key begins with that character, so the prefix would otherwise match nothing.
        string text = prefix.Trim().TrimStart('/');
        if (text.Length > 0 && !text.EndsWith('/') && !text.EndsWith(':') && !text.EndsWith("__", StringComparison.Ordinal))
            text += "/";
        return (ResourceName.PrefixProblem(text) ?? (text.Length > 0 ? ResourceName.Problem(text + "x") : null)) is { } problem
            ? throw new ArgumentException($"\"{prefix}\" is not a valid key prefix. {problem}", nameof(prefix))
            : text;
    }

    public static string Of(string key, string prefix) => Of(key[prefix.Length..]);

    public static string Of(string name) =>
        name.Replace("__", Separator, StringComparison.Ordinal).Replace("/", Separator, StringComparison.Ordinal);

    public static string Join(string parent, string child) => parent.Length == 0 ? child : parent + Separator + child;

    public static string[] Split(string path) => path.Split(Separator);

    /// <summary>Returns the parent path, or null if the path has only one segment.</summary>
    public static string? ParentOf(string path) => path.LastIndexOf(':') is var at and >= 0 ? path[..at] : null;

    public static int Depth(string path) => path.AsSpan().Count(':');

    /// <summary>Returns whether <paramref name="path"/> is a strict descendant of <paramref name="parent"/>.</summary>
    public static bool IsBelow(string path, string parent) =>
        path.Length > parent.Length && path[parent.Length] == ':' && path.StartsWith(parent, StringComparison.OrdinalIgnoreCase);

    /// <summary>Returns the key for a new setting, using the same separator as the prefix.</summary>
    /// <exception cref="ArgumentException">The resulting key is invalid.</exception>
    public static string ToKey(string prefix, string path)
    {
        string separator = prefix.EndsWith(':') ? ":" : prefix.EndsWith("__", StringComparison.Ordinal) ? "__" : "/";
        string key = prefix + Of(path).Replace(Separator, separator, StringComparison.Ordinal);
        return ResourceName.Problem(key) is { } problem
            ? throw new ArgumentException($"The setting \"{path}\" cannot be stored as \"{key}\". {problem}", nameof(path))
            : key;
    }

    /// <summary>
    /// Returns whether the name can be used as one segment of a key. The name must be valid and must contain neither
    /// '/' nor "__".
    /// </summary>
    public static bool IsPart(string name) =>
        !name.Contains('/') && !name.Contains("__", StringComparison.Ordinal) && ResourceName.Problem(name) is null;
}
