using System.Diagnostics;
using System.Text;
using Coordinator.Peers.Startup;

namespace Coordinator.Installation.Postgres;

/// <summary>
/// Creates the PostgreSQL cluster with <c>initdb</c>. The cluster is created in a temporary folder that is renamed only
/// when it is complete, so an interrupted start leaves no partial cluster.
/// </summary>
internal static class InitdbRunner
{
    public static async Task CreateAsync(
        PostgresFolder home, PostgresBinaries programs, PostgresOsAccount user, string password, CancellationToken cancellationToken)
    {
        home.RemoveTemporary();
        string name = PostgresFolder.NewTemporaryName();
        string passwordName = name + ".password";
        string passwordPath = Path.Combine(home.Folder, passwordName);
        try
        {
            // Make the password file readable by all users, so that the PostgreSQL user can read it. This is safe,
            // because only the PostgreSQL user can enter the parent folder.
            await using (FileStream file = new(passwordPath, FileMode.CreateNew, FileAccess.Write))
            {
                await file.WriteAsync(Encoding.ASCII.GetBytes(password + "\n"), cancellationToken);
            }

            if (!OperatingSystem.IsWindows())
            {
                File.SetUnixFileMode(
                    passwordPath,
                    UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead | UnixFileMode.OtherRead);
            }

            ProcessStartInfo initdb = user.Command(
                programs.Initdb,
                [
                    "-D", name, $"--username={PostgresAddress.Role}", $"--pwfile={passwordName}", "--auth=scram-sha-256",
                    "--encoding=UTF8", "--no-locale", "--data-checksums",
                ],
                home.Folder);
            await InitdbUserNameWorkaround.ProvideNameAsync(initdb, Path.Combine(home.Folder, name), cancellationToken);
            ChildProcessResult result = await ChildProcessRunner.RunAsync(initdb, cancellationToken);
            if (result.ExitCode != 0)
            {
                throw new StartupException(
                    ExitCode.NoPostgres, $"initdb failed to create a PostgreSQL cluster in {home.Folder}:\n{result.Output}");
            }

            home.Complete(name);
        }
        finally
        {
            home.RemoveTemporary();
        }
    }
}
