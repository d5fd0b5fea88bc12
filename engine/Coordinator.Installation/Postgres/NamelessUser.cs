using System.Diagnostics;

namespace Coordinator.Installation.Postgres;

/// <summary>
/// initdb refuses a user whom the system has no name for, as containers run under any number. The library nss_wrapper lends
/// one, to that program alone.
/// </summary>
internal static class NamelessUser
{
    private const string Library = "libnss_wrapper.so";
    private static readonly string[] LibraryFolders = ["/usr/lib", "/usr/lib64"];

    /// <param name="initdb">As the silo's own user, if it is to be changed.</param>
    /// <param name="path">Where files may be made: this, with something behind it.</param>
    /// <exception cref="StartupException">The user has no name, and there is no such library.</exception>
    public static async Task LendNameAsync(ProcessStartInfo initdb, string path, CancellationToken cancellationToken)
    {
        if (!OperatingSystem.IsLinux() || Environment.IsPrivilegedProcess
            || (await ChildProgram.RunAsync(new ProcessStartInfo("id", ["-un"]), cancellationToken)).ExitCode == 0)
        {
            return;
        }

        string user = (await ChildProgram.RunAsync(new ProcessStartInfo("id", ["-u"]), cancellationToken)).Output;
        string library = LibraryFolders.Where(Directory.Exists)
            .SelectMany(folder => Directory.EnumerateDirectories(folder).Prepend(folder))
            .Select(folder => Path.Combine(folder, Library))
            .FirstOrDefault(File.Exists) ?? throw new StartupException(
                ExitCode.NoPostgres,
                $"The silo runs as user {user}, whom this system has no name for, and PostgreSQL's initdb wants one. Add the user, or install "
                + $"{Library} (Debian, Ubuntu: apt install libnss-wrapper).");
        await File.WriteAllTextAsync(path + ".passwd", $"coordinator:x:{user}:0::/:/bin/false\n", cancellationToken);
        await File.WriteAllTextAsync(path + ".group", "root:x:0:\n", cancellationToken);
        initdb.Environment["LD_PRELOAD"] = library;
        initdb.Environment["NSS_WRAPPER_PASSWD"] = path + ".passwd";
        initdb.Environment["NSS_WRAPPER_GROUP"] = path + ".group";
    }
}
