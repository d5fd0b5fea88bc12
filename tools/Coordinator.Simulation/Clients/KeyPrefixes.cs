namespace Coordinator.Simulation.Clients;

/// <summary>
/// The key prefixes, each of which is used for specific kinds of operations. A command changes keys under only one
/// prefix.
/// </summary>
internal static class KeyPrefixes
{
    /// <summary>
    /// The prefix of the keys that are changed one at a time. No command depends on their values, so a corrupted value
    /// changes no result.
    /// </summary>
    public const string Plain = "key/";

    /// <summary>The prefix of the keys that are changed one at a time, including by single-key transactions.</summary>
    public const string Transacted = "one/";

    /// <summary>
    /// The prefix of the keys for which one operation can change several keys at once. Such operations are
    /// transactions, rollbacks and the end of a session.
    /// </summary>
    public const string Shared = "cfg/";

    /// <summary>
    /// The prefix of the keys that are changed by ordinary writes and by settings rollouts. Canceling a rollout
    /// restores a key's previous value.
    /// </summary>
    public const string Settings = "app/";

    /// <summary>Returns whether a key's history can be checked independently of other keys.</summary>
    public static bool IsChangedAlone(string key) =>
        key.StartsWith(Plain, StringComparison.Ordinal) || key.StartsWith(Transacted, StringComparison.Ordinal);
}
