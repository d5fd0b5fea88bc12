using System.Diagnostics;

namespace Coordinator.Installation.Postgres;

/// <summary>Creates a conda environment that contains conda-forge's build of PostgreSQL.</summary>
internal sealed class CondaPackageManager(string client) : IPackageManager
{
    private static readonly string[] Clients = ["micromamba", "mamba", "conda"];

    // An activated client is a shell function, and these variables name its executable.
    private static readonly string[] ClientVariables = ["MAMBA_EXE", "CONDA_EXE"];

    public string Name => Path.GetFileNameWithoutExtension(client);

    public static CondaPackageManager? Find() =>
        Clients.Select(ChildProcessRunner.FindOnPath).Concat(ClientVariables.Select(Environment.GetEnvironmentVariable))
            .FirstOrDefault(File.Exists) is { } found
            ? new(found)
            : null;

    public async Task<string> DownloadAsync(int? major, string folder, ILogger logger, CancellationToken cancellationToken)
    {
        string prefix = Path.Combine(folder, "environment");
        string package = major is null ? $"postgresql>={PostgresBinaries.MinMajor}" : $"postgresql={major}";
        logger.DownloadProgress($"installing {package} from conda-forge");
        ProcessStartInfo create = new(client, ["create", "--yes", "--quiet", "--prefix", prefix, "--override-channels", "--channel", "conda-forge", package]);
        await ChildProcessRunner.ReadOutputAsync(create, cancellationToken);
        return Path.Combine(prefix, OperatingSystem.IsWindows() ? "Library" : "", "bin");
    }
}
