namespace Coordinator.Contracts.Settings;

/// <summary>Matches keys with a prefix of settings, regardless of how either is spelled.</summary>
/// <remarks>
/// A server does not know where an application's own prefix ends, so the whole key counts as a path. The result depends
/// on the runtime's casing rules, and must therefore never decide how a log entry is applied.
/// </remarks>
internal static class SettingPrefix
{
    /// <summary>Returns whether every setting that a key can define is under the prefix.</summary>
    public static bool Covers(string prefix, string key) =>
        key.StartsWith(prefix, StringComparison.Ordinal) || (IsCandidate(prefix, key) && ContainsPath(prefix, SettingPath.Of(key)));

    /// <summary>Returns whether the key is a parent section, whose JSON value can reach under the prefix.</summary>
    public static bool IsInside(string prefix, string key) =>
        IsCandidate(prefix, key) && ContainsPath(SettingPath.Join(SettingPath.OfWholeKey(key), ""), SettingPath.Of(prefix));

    /// <summary>Returns whether some value of the key defines a setting under the prefix.</summary>
    public static bool CanMatch(string prefix, string key) => Covers(prefix, key) || IsInside(prefix, key);

    public static bool ContainsPath(string prefix, string path) => path.StartsWith(SettingPath.Of(prefix), StringComparison.OrdinalIgnoreCase);

    /// <summary>Returns false only if no key that begins with <paramref name="start"/> can match the prefix.</summary>
    public static bool Overlaps(string prefix, string start)
    {
        string path = SettingPath.Of(start);
        int last = path.LastIndexOf(':') + 1;
        // The text can end in the middle of the root key, a separator or a character.
        if (SettingPath.RootKey.AsSpan().StartsWith(path.AsSpan(last), StringComparison.Ordinal))
            path = path[..last];
        else if (path[^1] == '_' || char.IsHighSurrogate(path[^1]))
            path = path[..^1];
        return start.StartsWith(prefix, StringComparison.Ordinal) || ContainsPath(prefix, path) || ContainsPath(path, SettingPath.Of(prefix));
    }

    // Every read and write is matched, so this check rejects most keys without an allocation.
    private static bool IsCandidate(string prefix, string key) =>
        (key.AsSpan().StartsWith(prefix.AsSpan(0, prefix.AsSpan().IndexOfAny('/', ':', '_') is >= 0 and var end ? end : prefix.Length),
            StringComparison.OrdinalIgnoreCase) || key == SettingPath.RootKey)
        && !ValidationRules.IsRecord(key);
}
