using System.Diagnostics;
using Coordinator.Benchmarks.Compare;
using Coordinator.Benchmarks.Etcd;

namespace Coordinator.Benchmarks.Rivals;

/// <summary>Measures the benchmark's etcd cluster through etcd's Go client, which rotates among all members.</summary>
internal sealed class EtcdGoClientSystem(EtcdCluster etcd) : ComparedSystem
{
    private const string Libraries = "/usr/share/gocode";

    public override string Name => ComparedSystemNames.EtcdGo;

    public static string Problem() => MachineDescription.Has("go") && Directory.Exists($"{Libraries}/src/go.etcd.io/etcd/clientv3")
        ? ""
        : $"{ComparedSystemNames.EtcdGo} requires the Debian packages golang-go and golang-etcd-server-dev.";

    public override bool Supports(BenchmarkCase row) => row.Name is "lock" or "lock-contended" or "put-100";

    protected override async Task<ExternalClientDriver> StartDriverAsync(CancellationToken cancellationToken)
    {
        string program = Path.Combine(Folder, "etcd-driver");
        using Process build = Process.Start(new ProcessStartInfo("go", ["build", "-o", program, ExternalClientDriver.SourceOf("etcd-driver.go")])
        {
            Environment = { ["GO111MODULE"] = "off", ["GOPATH"] = Libraries },
        })!;
        await build.WaitForExitAsync(cancellationToken);
        if (build.ExitCode != 0)
            throw new InvalidOperationException($"go build failed with exit code {build.ExitCode}.");
        return await ExternalClientDriver.StartAsync(
            [program], await etcd.AddressesAsync(cancellationToken), MeasuredProcessSet.Of("etcd", etcd.Pids), cancellationToken);
    }
}
