using System.Diagnostics;
using Coordinator.Peers.Startup;

namespace Coordinator.Installation.Postgres;

/// <summary>
/// The operating system user that runs the PostgreSQL binaries. This is normally the silo's own user. If the silo runs
/// as root, a different user is needed, because PostgreSQL cannot run as root. This class switches users with
/// <c>setpriv</c>, which calls exec and therefore preserves the process ID.
/// </summary>
internal sealed class PostgresOsAccount
{
    public const string OptionName = "Coordinator:Postgres:RunAs";
    public const string DefaultName = "postgres";

    /// <summary>Replaces the default user, which only a system-wide installation of PostgreSQL creates.</summary>
    private const string FallbackName = "nobody";

    private readonly string? _name;
    private readonly string _groupId;

    private PostgresOsAccount(string? name, string groupId)
    {
        _name = name;
        _groupId = groupId;
    }

    /// <summary>The user name, or <see langword="null"/> for the silo's own user.</summary>
    public string? Name => _name;

    public static Task<PostgresOsAccount> ChooseAsync(string runAs, CancellationToken cancellationToken) => ChooseAsync(runAs, folder: null, cancellationToken);

    /// <summary>Chooses the user.</summary>
    /// <param name="folder">
    /// The PostgreSQL folder. If the fallback user owns it, that user is kept even after PostgreSQL is installed.
    /// </param>
    public static async Task<PostgresOsAccount> ChooseAsync(string runAs, string? folder, CancellationToken cancellationToken)
    {
        if (OperatingSystem.IsWindows() || !Environment.IsPrivilegedProcess)
        {
            return new PostgresOsAccount(null, "");
        }

        if (!OperatingSystem.IsLinux())
        {
            throw new StartupException(
                ExitCode.NoPostgres, "PostgreSQL cannot run as root. Start the server as an unprivileged user.");
        }

        ChildProcessResult group = await ChildProcessRunner.RunAsync(new ProcessStartInfo("id", ["-g", runAs]), cancellationToken);
        if (runAs == DefaultName && (group.ExitCode != 0 || await IsOwnedByFallbackAsync(folder, cancellationToken)))
        {
            return await ChooseAsync(FallbackName, cancellationToken);
        }

        if (group.ExitCode != 0)
        {
            throw new StartupException(
                ExitCode.NoPostgres,
                $"PostgreSQL cannot run as root, and the user {runAs} that it should run as does not exist. "
                + $"Create that user, set {OptionName} to another user, or start the server as an unprivileged user.");
        }

        PostgresOsAccount user = new(runAs, group.Output);
        await user.CheckSwitchAsync(cancellationToken);
        return user;
    }

    /// <summary>
    /// Creates a command that runs as this user, without the <c>PG*</c> environment variables and with English
    /// messages.
    /// </summary>
    public ProcessStartInfo Command(string program, IEnumerable<string> arguments, string workingFolder)
    {
        ProcessStartInfo start = _name is null
            ? new ProcessStartInfo(program, arguments)
            : new ProcessStartInfo(
                "setpriv",
                [$"--reuid={_name}", $"--regid={_groupId}", "--init-groups", "--inh-caps=-all", "--no-new-privs", program, .. arguments]);
        start.WorkingDirectory = workingFolder;
        foreach (string key in start.Environment.Keys.Where(k => k.StartsWith("PG", StringComparison.Ordinal)).ToList())
        {
            start.Environment.Remove(key);
        }

        start.Environment["LC_ALL"] = "C";
        if (OperatingSystem.IsWindows())
        {
            // Use a separate process group, so that only the silo receives Ctrl-C. The silo then shuts down PostgreSQL
            // cleanly.
            start.CreateNewProcessGroup = true;
        }

        return start;
    }

    /// <summary>Creates a folder that only this user and root can enter.</summary>
    public async Task CreateFolderAsync(string folder, CancellationToken cancellationToken)
    {
        if (OperatingSystem.IsWindows())
        {
            Directory.CreateDirectory(folder);
            return;
        }

        Directory.CreateDirectory(
            folder, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        if (_name is not null)
        {
            ChildProcessResult result = await ChildProcessRunner.RunAsync(
                new ProcessStartInfo("chown", ["--no-dereference", $"{_name}:{_groupId}", folder]), cancellationToken);
            if (result.ExitCode != 0)
            {
                throw new StartupException(ExitCode.NoPostgres, $"Failed to change the owner of {folder} to {_name}: {result.Output}");
            }
        }
    }

    /// <summary>Returns whether this user can traverse all parent folders and write to the folder.</summary>
    public async Task<bool> CanUseAsync(string folder, CancellationToken cancellationToken)
    {
        if (OperatingSystem.IsWindows())
        {
            return true;
        }

        ProcessStartInfo start = Command("test", ["-x", folder, "-a", "-w", folder], "/");
        return (await ChildProcessRunner.RunAsync(start, cancellationToken)).ExitCode == 0;
    }

    /// <summary>
    /// Returns whether the path is a real folder, not a symbolic link, and this user owns the folder. Unix only.
    /// </summary>
    public async Task<bool> OwnsAsync(string folder, CancellationToken cancellationToken)
    {
        ProcessStartInfo start = Command("test", ["-d", folder, "-a", "-O", folder, "-a", "!", "-L", folder], "/");
        return (await ChildProcessRunner.RunAsync(start, cancellationToken)).ExitCode == 0;
    }

    private static async Task<bool> IsOwnedByFallbackAsync(string? folder, CancellationToken cancellationToken) =>
        Directory.Exists(folder) && (await ChildProcessRunner.RunAsync(new("stat", ["-c", "%U", folder]), cancellationToken)).Output == FallbackName;

    private async Task CheckSwitchAsync(CancellationToken cancellationToken)
    {
        string problem;
        try
        {
            ChildProcessResult result = await ChildProcessRunner.RunAsync(Command("true", [], "/"), cancellationToken);
            if (result.ExitCode == 0)
            {
                return;
            }

            problem = result.Output;
        }
        catch (System.ComponentModel.Win32Exception)
        {
            problem = "the program setpriv (package util-linux) was not found";
        }

        throw new StartupException(
            ExitCode.NoPostgres,
            $"PostgreSQL cannot run as root, and switching to user {_name} failed: {problem}. "
            + $"Start the server as an unprivileged user, or install the missing program.");
    }
}
