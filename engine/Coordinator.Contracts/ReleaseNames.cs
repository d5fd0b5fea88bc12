using System.Globalization;

namespace Coordinator.Contracts;

/// <summary>
/// Defines the keys under which settings rollouts are stored: a reserved root, followed by the name of the affected
/// settings.
/// </summary>
/// <remarks>"~releases/app/…" always has the same permissions as "app/…" and is in the same group.</remarks>
public static class ReleaseNames
{
    private const string Root = "~releases";

    /// <summary>Returns the folder that contains all rollouts that can affect the keys under a prefix.</summary>
    /// <param name="groups">The number of groups in the cluster, at least 1.</param>
    /// <returns>
    /// The folder, or <see langword="null"/> if the prefix spans several groups and therefore cannot have a rollout.
    /// </returns>
    public static string? FolderOf(string prefix, int groups) =>
        GroupOfName.OfPrefix(prefix, groups) is { } group ? FolderOfGroup(group, groups) : null;

    /// <summary>
    /// Returns the rollout folder of a group. Each group has its own root name, chosen so that the name maps to that
    /// group.
    /// </summary>
    public static string FolderOfGroup(int group, int groups)
    {
        for (int number = 1; ; number++)
        {
            string root = number == 1 ? Root : string.Create(CultureInfo.InvariantCulture, $"{Root}{number}");
            if (GroupOfName.Of(root, groups) == group)
                return root + "/";
        }
    }

    /// <summary>Returns whether a key or prefix is inside a rollout folder.</summary>
    public static bool IsRelease(string key) => LengthOfFolder(key) > 0;

    /// <summary>Returns the key without its rollout folder. Permissions are checked against this name.</summary>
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
