namespace Coordinator.Benchmarks.Rivals;

/// <summary>The values of <c>compare --rivals</c>.</summary>
internal static class ComparedSystemNames
{
    public const string EtcdGo = "etcd-go";
    public const string ZooKeeper = "zookeeper";

    public static IReadOnlyList<string> All { get; } = [EtcdGo, ZooKeeper];
}
