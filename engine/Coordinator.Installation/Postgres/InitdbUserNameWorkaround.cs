using System.Diagnostics;
using Coordinator.Peers.Startup;

namespace Coordinator.Installation.Postgres;

/// <summary>
/// Lets <c>initdb</c> run under a user ID that has no name, as is common in containers. <c>initdb</c> rejects such a
/// user, so the <c>nss_wrapper</c> library supplies a name for that process only.
/// </summary>
internal static class InitdbUserNameWorkaround
{
    private const string Library = "libnss_wrapper.so";
    private static readonly string[] LibraryFolders = ["/usr/lib", "/usr/lib64"];

    /// <summary>Configures <c>nss_wrapper</c> for the process if the current user has no name.</summary>
    /// <param name="initdb">The start info to modify.</param>
    /// <param name="path">The path prefix for the temporary passwd and group files.</param>
    /// <exception cref="StartupException">The user has no name, and the library is not installed.</exception>
    public static async Task ProvideNameAsync(ProcessStartInfo initdb, string path, CancellationToken cancellationToken)
    {
        if (!OperatingSystem.IsLinux() || Environment.IsPrivilegedProcess
            || (await ChildProcessRunner.RunAsync(new ProcessStartInfo("id", ["-un"]), cancellationToken)).ExitCode == 0)
        {
            return;
        }

        string user = (await ChildProcessRunner.RunAsync(new ProcessStartInfo("id", ["-u"]), cancellationToken)).Output;
        string library = LibraryFolders.Where(Directory.Exists)
            .SelectMany(folder => Directory.EnumerateDirectories(folder).Prepend(folder))
            .Select(folder => Path.Combine(folder, Library))
            .FirstOrDefault(File.Exists) ?? throw new StartupException(
                ExitCode.NoPostgres,
                $"The server runs as user ID {user}, which has no name on this system, but PostgreSQL's initdb requires one. "
                + $"Add the user, or install {Library} (Debian, Ubuntu: apt install libnss-wrapper).");
        await File.WriteAllTextAsync(path + ".passwd", $"coordinator:x:{user}:0::/:/bin/false\n", cancellationToken);
        await File.WriteAllTextAsync(path + ".group", "root:x:0:\n", cancellationToken);
        initdb.Environment["LD_PRELOAD"] = library;
        initdb.Environment["NSS_WRAPPER_PASSWD"] = path + ".passwd";
        initdb.Environment["NSS_WRAPPER_GROUP"] = path + ".group";
    }
}
