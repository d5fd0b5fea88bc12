namespace Coordinator.Client.Partitions;

/// <summary>
/// Names the keys and locks of a partitioned service. All names start with the service's name, so they share its Raft
/// group and its permissions.
/// </summary>
internal static class PartitionedServiceKeyNames
{
    public const string PlanSuffix = Folder + "plan";

    /// <summary>The suffix of the key that holds the changed names of a member record or a source list.</summary>
    public const string ChangesSuffix = "/changes";

    private const string Folder = "/~partitions/";

    /// <summary>Returns the prefix of both the keys and the locks of a service.</summary>
    public static string PrefixOf(string service) => service + Folder;

    public static string LockOf(string service, string partition) => service + Folder + partition;

    public static string PlanOf(string service) => service + PlanSuffix;

    public static string MembersOf(string service) => service + Folder + "members/";

    /// <summary>Returns the key of a source list.</summary>
    public static string SourceOf(string service) => MembersOf(service) + "~source";

    public static string JobSourceOf(string job) => MembersOf(job) + "~job-source";

    public static string PlanChangesOf(string service) => MembersOf(service) + "~plan-changes";

    /// <summary>Returns whether a key is stored among the members' keys but belongs to no member.</summary>
    public static bool IsShared(string name, string key) => key.StartsWith(MembersOf(name) + "~", StringComparison.Ordinal);

    /// <summary>Returns whether a key is a record of background work, which can be stored among settings.</summary>
    public static bool IsRecord(string key) =>
        key.EndsWith(PlanSuffix, StringComparison.Ordinal) || key.Contains(Folder + "members/", StringComparison.Ordinal);
}
