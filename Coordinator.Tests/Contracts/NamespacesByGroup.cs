using Coordinator.Contracts;

namespace Coordinator.Tests.Contracts;

/// <summary>Finds namespaces that map to a chosen group.</summary>
internal static class NamespacesByGroup
{
    public static string In(int group, int groups, int which = 0) => Enumerable.Range(0, int.MaxValue)
        .Select(i => $"ns{i}").Where(name => GroupOfName.Of(name, groups) == group).ElementAt(which);
}
