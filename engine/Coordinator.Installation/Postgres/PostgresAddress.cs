using System.Net;
using System.Net.Sockets;
using Coordinator.Peers.Startup;
using Npgsql;

namespace Coordinator.Installation.Postgres;

/// <summary>
/// The address of the private PostgreSQL server. On Unix, the address is a socket in a folder that only the PostgreSQL
/// user and root can enter. On Windows, the address is a loopback port. Connections require the password
/// (scram-sha-256) on both systems. <see cref="PostgresAddressFile"/> keeps the address the same across restarts.
/// </summary>
/// <param name="Host">The socket's folder, or 127.0.0.1.</param>
internal sealed record PostgresAddress(string Host, int Port)
{
    public const string Role = "coordinator";
    public const string Database = "coordinator";
    public const string SocketFolderPrefix = "coordinator-";
    private const int SocketPort = 5432; // Used only in the socket's file name.

    // PostgreSQL appends "/.s.PGSQL.5432.lock" to the folder, and the full socket path must not exceed 107 bytes (103
    // on macOS).
    private const int MaxSocketFolderBytes = 80;

    public bool IsSocket => Host.StartsWith('/');

    /// <summary>
    /// Whether a silo chose this address. A PostgreSQL server that an operator started manually can have a different
    /// address.
    /// </summary>
    public bool IsGenerated =>
        !IsSocket || Path.GetFileName(Host).StartsWith(SocketFolderPrefix, StringComparison.Ordinal);

    /// <summary>
    /// Whether the socket file still exists. PostgreSQL can keep running after the file was deleted. Always
    /// <see langword="true"/> for a TCP address.
    /// </summary>
    public bool IsReachable => !IsSocket || File.Exists(SocketPath);

    /// <summary>
    /// Returns whether the given Linux process can see the socket while the current process cannot. This happens when
    /// the two processes have separate <c>/tmp</c> folders.
    /// </summary>
    public bool IsHiddenBy(int process) => !IsReachable && File.Exists($"/proc/{process}/root{SocketPath}");

    private string SocketPath => Path.Combine(Host, $".s.PGSQL.{Port}");

    /// <summary>Chooses a new address.</summary>
    /// <param name="dataFolder">
    /// The fallback location for the socket if no other folder is writable, as in a container with a read-only root
    /// file system.
    /// </param>
    public static async Task<PostgresAddress> ChooseAsync(string dataFolder, PostgresOsAccount user, CancellationToken cancellationToken)
    {
        if (OperatingSystem.IsWindows())
        {
            using TcpListener probe = new(IPAddress.Loopback, 0);
            probe.Start();
            return new PostgresAddress("127.0.0.1", ((IPEndPoint)probe.LocalEndpoint).Port);
        }

        foreach (string parent in new[] { Path.GetTempPath(), "/tmp", "/var/tmp", "/run", dataFolder }.Where(IsUsableParent))
        {
            string folder = NewFolderName(parent);
            if (!await TryCreateFolderAsync(folder, user, cancellationToken))
            {
                continue;
            }

            if (await user.CanUseAsync(folder, cancellationToken))
            {
                return new PostgresAddress(folder, SocketPort);
            }

            Directory.Delete(folder);
        }

        throw new StartupException(
            ExitCode.NoPostgres,
            "No folder is available for the PostgreSQL socket. The temporary folder (TMPDIR), /tmp, /var/tmp, /run and the data folder are all unusable.");
    }

    public static PostgresAddress Of(PostmasterPidFile file) =>
        new(file.SocketFolder.Length > 0 ? file.SocketFolder : "127.0.0.1", file.Port);

    public string ConnectionString(string database, string password) => new NpgsqlConnectionStringBuilder
    {
        Host = Host,
        Port = Port,
        Username = Role,
        Password = password,
        Database = database,
        SslMode = SslMode.Disable,
        GssEncryptionMode = GssEncryptionMode.Disable,
    }.ConnectionString;

    /// <summary>
    /// Prepares the address and returns whether PostgreSQL can listen on it. A missing socket folder is recreated. If
    /// another user has created a folder with the same name, the method returns <see langword="false"/>.
    /// </summary>
    public async Task<bool> PrepareAsync(PostgresOsAccount user, CancellationToken cancellationToken)
    {
        if (!IsSocket)
        {
            return ListenAddressParser.IsFree(new IPEndPoint(IPAddress.Loopback, Port));
        }

        string parent = Path.GetDirectoryName(Host)!;
        if (!Directory.Exists(Host) && Directory.Exists(parent))
        {
            // Create the folder under a random name and then rename it. The final name is predictable, so another user
            // could create a folder with that name at the same time.
            string fresh = NewFolderName(parent);
            if (!await TryCreateFolderAsync(fresh, user, cancellationToken))
            {
                return false;
            }

            try
            {
                Directory.Move(fresh, Host);
            }
            catch (IOException)
            {
                Directory.Delete(fresh); // Another process created the folder first. Its owner is checked below.
            }
        }

        return await user.OwnsAsync(Host, cancellationToken);
    }

    /// <summary>
    /// Returns whether any process is listening on this socket. If this data folder's PostgreSQL server is not running,
    /// a listener must belong to another PostgreSQL cluster. For example, this data folder may be a copy, and the
    /// original may still be running.
    /// </summary>
    public async Task<bool> HasListenerAsync(CancellationToken cancellationToken)
    {
        if (!IsSocket || !File.Exists(SocketPath))
        {
            return false;
        }

        using Socket probe = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        try
        {
            await probe.ConnectAsync(new UnixDomainSocketEndPoint(SocketPath), cancellationToken);
            return true;
        }
        catch (SocketException e)
        {
            return e.SocketErrorCode != SocketError.ConnectionRefused;
        }
    }

    /// <summary>
    /// Deletes the socket and lock file that a killed PostgreSQL server left behind. The lock file would prevent
    /// PostgreSQL from starting if its process ID has been reused, even as the ID of a silo thread. Call this method
    /// only when PostgreSQL is not running.
    /// </summary>
    public void RemoveLeftOvers()
    {
        if (IsSocket)
        {
            File.Delete(SocketPath + ".lock");
            File.Delete(SocketPath);
        }
    }

    /// <summary>
    /// Creates the exception to throw if <see cref="PrepareAsync"/> fails while other silos depend on this address.
    /// </summary>
    public StartupException Taken() => new(
        ExitCode.NoPostgres,
        $"The servers that share the private PostgreSQL connect to it at {this}, but that address is in use by another process or cannot be recreated. "
        + $"Free the address, or stop all of these servers and start them again.");

    public override string ToString() => IsSocket ? Host : $"{Host}:{Port}";

    /// <summary>
    /// Replaces this socket with a link to the socket of the server that listens at <paramref name="other"/>.
    /// </summary>
    public async Task<bool> TryLinkToAsync(PostgresAddress other, PostgresOsAccount user, CancellationToken cancellationToken)
    {
        if (!IsSocket || !other.IsSocket || !await PrepareAsync(user, cancellationToken))
        {
            return false;
        }

        File.Delete(SocketPath);
        File.CreateSymbolicLink(SocketPath, other.SocketPath);
        return true;
    }

    /// <summary>
    /// Deletes the socket's folder after PostgreSQL has stopped. The delete command runs as the PostgreSQL user, so it
    /// cannot delete files that another user has put in the folder.
    /// </summary>
    public async Task ReleaseAsync(PostgresOsAccount user)
    {
        if (IsSocket && IsGenerated && Directory.Exists(Host))
        {
            await ChildProcessRunner.RunAsync(user.Command("rm", ["-rf", Host], "/"), CancellationToken.None);
        }
    }

    private static async Task<bool> TryCreateFolderAsync(string folder, PostgresOsAccount user, CancellationToken cancellationToken)
    {
        try
        {
            await user.CreateFolderAsync(folder, cancellationToken);
            return true;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return false; // The parent folder is read-only or not writable by this user.
        }
    }

    // The folder name is random, so another user cannot create the folder in advance.
    private static string NewFolderName(string parent) =>
        Path.Combine(parent, SocketFolderPrefix + Path.GetRandomFileName());

    private static bool IsUsableParent(string folder) =>
        Directory.Exists(folder) && folder.Length <= MaxSocketFolderBytes - 25
        && folder.All(c => char.IsAsciiLetterOrDigit(c) || c is '/' or '-' or '_' or '.');
}
