using Coordinator.Benchmarks.Matrix.Machines;

namespace Coordinator.Benchmarks.Matrix.Clusters;

/// <summary>Three instances of <see cref="FailureMatrixApp"/>.</summary>
internal sealed class InApplicationTestCluster(FailureMatrixTopology deployment, FailureMatrixOptions options)
    : CoordinatorTestClusterBase(deployment, options, new SocketsHttpHandler())
{
    private const string Program = "Coordinator.Benchmarks.dll";

    private readonly Dictionary<string, string> _applications = new() { [AppContext.BaseDirectory] = AppContext.BaseDirectory };

    public override int PeerPort => 17400;

    public override string UrlOf(TestMachine server) => $"{RootOf(server)}/coordinator";

    /// <summary>Starts no client, because each instance probes its own client and reports on standard output.</summary>
    public override Task ProbeAsync(TestMachine server, CancellationToken cancellationToken) => Task.CompletedTask;

    public override async Task<string[]> ProblemsAsync(TestMachine server) =>
    [
        .. await base.ProblemsAsync(server),
        .. (await RequestAsync($"{RootOf(server)}/problems"))?.AsArray().Select(problem => $"{server.Name}: {problem}") ?? [],
    ];

    protected override string[] CommandOf(TestMachine server) =>
    [
        "dotnet", Path.Combine(ApplicationWith(BinariesOf(server)), Program), FailureMatrixApp.Command,
        RootOf(server), Pair?.ConnectionString ?? TestMachinePostgresServer.ConnectionString(DatabaseOf(server)), $"{Deployment.Host}",
        $"{Deployment.IsReplicated}",
    ];

    private static string RootOf(TestMachine server) => $"http://{server.Address}:8080";

    /// <summary>Returns a folder that contains this application with the libraries of the given build.</summary>
    private string ApplicationWith(string binaries)
    {
        lock (_applications)
        {
            if (_applications.TryGetValue(binaries, out string? folder))
                return folder;
            folder = Directory.CreateDirectory($"/run/{Guid.NewGuid():N}").FullName;
            foreach (FileInfo own in new DirectoryInfo(AppContext.BaseDirectory).EnumerateFiles())
            {
                string other = Path.Combine(binaries, own.Name);
                File.Copy(own.Extension == ".dll" && own.Name != Program && File.Exists(other) ? other : own.FullName, Path.Combine(folder, own.Name));
            }
            Directory.CreateSymbolicLink(Path.Combine(folder, "runtimes"), Path.Combine(AppContext.BaseDirectory, "runtimes"));
            return _applications[binaries] = folder;
        }
    }
}
