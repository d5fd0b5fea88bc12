using Coordinator.Benchmarks.Compare;

namespace Coordinator.Benchmarks.Rivals;

/// <summary>
/// Measures three ZooKeeper servers through Curator's <c>InterProcessMutex</c>. The servers use their defaults, which
/// include <c>fsync</c>.
/// </summary>
internal sealed class ZooKeeperSystem : ComparedSystem
{
    private const int Count = 3;

    private static readonly string[] Libraries =
    [
        .. new[] { "zookeeper", "slf4j-nop", "curator-client", "curator-framework", "curator-recipes", "guava" }
            .Select(library => $"/usr/share/java/{library}.jar"),
    ];

    public override string Name => ComparedSystemNames.ZooKeeper;

    public static string Problem() => MachineDescription.Has("javac") && Libraries.All(File.Exists)
        ? ""
        : $"{ComparedSystemNames.ZooKeeper} requires the Debian packages default-jdk-headless, zookeeper and libcurator-recipes-java.";

    public override bool Supports(BenchmarkCase row) => row.Name is "lock" or "lock-contended";

    protected override async Task<ExternalClientDriver> StartDriverAsync(CancellationToken cancellationToken)
    {
        string classPath = string.Join(Path.PathSeparator, Libraries);
        string[] addresses = [.. Enumerable.Range(0, Count).Select(_ => $"127.0.0.1:{ServerProcess.FreePort()}")];
        string[] members = [.. addresses.Select((address, i) => $"server.{i + 1}=127.0.0.1:{ServerProcess.FreePort()}:{ServerProcess.FreePort()};{address}")];
        for (int id = 1; id <= Count; id++)
        {
            string data = Directory.CreateDirectory(Path.Combine(Folder, $"server{id}")).FullName;
            string settings = Path.Combine(data, "zoo.cfg");
            await File.WriteAllTextAsync(Path.Combine(data, "myid"), $"{id}", cancellationToken);
            await File.WriteAllLinesAsync(
                settings, ["tickTime=2000", "initLimit=10", "syncLimit=5", "admin.enableServer=false", $"dataDir={data}", .. members], cancellationToken);
            Servers.Add(ServerProcess.Start("java", ["-cp", classPath, "org.apache.zookeeper.server.quorum.QuorumPeerMain", settings]));
        }
        return await ExternalClientDriver.StartAsync(
            ["java", "-cp", classPath, ExternalClientDriver.SourceOf("CuratorDriver.java")], addresses,
            MeasuredProcessSet.Of("ZooKeeper", Servers.Select(server => server.Pid)), cancellationToken);
    }
}
