using System.Globalization;

namespace Coordinator.Contracts;

/// <summary>
/// Where releases of settings are stored: below a reserved name, and there as the settings are called that they are about. Invariants:
/// "~releases/app/…" may be read and written by whoever may read and write "app/…", and is in the same group.
/// </summary>
public static class ReleaseNames
{
    private const string Root = "~releases";

    /// <summary>What the keys of all releases begin with that may have a part in what is below the prefix.</summary>
    /// <param name="groups">Of the cluster; at least 1.</param>
    /// <returns>Null: names that begin so are in several groups, and so nobody releases them.</returns>
    public static string? FolderOf(string prefix, int groups) =>
        GroupOfName.OfPrefix(prefix, groups) is { } group ? FolderOfGroup(group, groups) : null;

    /// <summary>Of several groups each has a name of its own, which belongs to it.</summary>
    public static string FolderOfGroup(int group, int groups)
    {
        for (int number = 1; ; number++)
        {
            string root = number == 1 ? Root : string.Create(CultureInfo.InvariantCulture, $"{Root}{number}");
            if (GroupOfName.Of(root, groups) == group)
                return root + "/";
        }
    }

    /// <summary>Whether a key, or all keys that begin so, are of releases.</summary>
    public static bool IsRelease(string key) => LengthOfFolder(key) > 0;

    /// <summary>The name by which rights are decided: without what stands before the settings' own.</summary>
    public static string SettingsOf(string key) => key[LengthOfFolder(key)..];

    private static int LengthOfFolder(string key)
    {
        if (!key.StartsWith(Root, StringComparison.Ordinal))
            return 0;
        int end = Root.Length;
        while (end < key.Length && char.IsAsciiDigit(key[end]))
            end++;
        return end < key.Length && key[end] == '/' ? end + 1 : 0;
    }
}
