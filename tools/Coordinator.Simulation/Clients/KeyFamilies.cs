namespace Coordinator.Simulation.Clients;

/// <summary>
/// The key prefixes, each of which is used for specific kinds of operations. A command changes keys under only one
/// prefix.
/// </summary>
internal static class KeyFamilies
{
    /// <summary>
    /// Keys that are changed individually. No command depends on their values, so a corrupted value changes no result.
    /// </summary>
    public const string Plain = "key/";

    /// <summary>Keys that are changed individually, including by transactions.</summary>
    public const string Transacted = "one/";

    /// <summary>Keys that are changed several at a time, by rollbacks and by the end of a session.</summary>
    public const string Shared = "cfg/";

    /// <summary>
    /// Keys that are changed by plain puts and by rollouts. Dropping a rollout restores a key's previous value.
    /// </summary>
    public const string Settings = "app/";

    /// <summary>Returns whether a key's history can be checked independently of other keys.</summary>
    public static bool IsChangedAlone(string key) =>
        key.StartsWith(Plain, StringComparison.Ordinal) || key.StartsWith(Transacted, StringComparison.Ordinal);
}
