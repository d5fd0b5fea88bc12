using System.Net;
using System.Net.Sockets;
using Npgsql;

namespace Coordinator.Installation.Postgres;

/// <summary>
/// Where the private server listens: a socket in a folder that only its user (and root) can enter, or, on Windows, a
/// loopback port. Both ask for the password (scram-sha-256). <see cref="ServerAddressFile"/> keeps it the same.
/// </summary>
/// <param name="Host">The socket's folder, or 127.0.0.1.</param>
internal sealed record ServerAddress(string Host, int Port)
{
    public const string Role = "coordinator";
    public const string Database = "coordinator";
    public const string SocketFolderPrefix = "coordinator-";
    private const int SocketPort = 5432; // Only a part of the socket's file name.

    // "/.s.PGSQL.5432.lock" follows; a path over 107 bytes is fatal (103 on macOS).
    private const int SocketFolderBytesMax = 80;

    public bool IsSocket => Host.StartsWith('/');

    /// <summary>Whether a silo chose it: an operator who starts the server by hand may have another.</summary>
    public bool IsMadeHere =>
        !IsSocket || Path.GetFileName(Host).StartsWith(SocketFolderPrefix, StringComparison.Ordinal);

    /// <summary>False only where the socket was taken away, from a server that may run on.</summary>
    public bool IsReachable => !IsSocket || File.Exists(SocketPath);

    /// <summary>Whether the socket is there for a process of Linux, and not for this one: each has a /tmp of its own.</summary>
    public bool IsHiddenBy(int process) => !IsReachable && File.Exists($"/proc/{process}/root{SocketPath}");

    private string SocketPath => Path.Combine(Host, $".s.PGSQL.{Port}");

    /// <param name="dataFolder">The socket is there when nothing else can be written, as in a container whose root is read-only.</param>
    public static async Task<ServerAddress> ChooseAsync(string dataFolder, ServerAccount user, CancellationToken cancellationToken)
    {
        if (OperatingSystem.IsWindows())
        {
            using TcpListener probe = new(IPAddress.Loopback, 0);
            probe.Start();
            return new ServerAddress("127.0.0.1", ((IPEndPoint)probe.LocalEndpoint).Port);
        }

        foreach (string parent in new[] { Path.GetTempPath(), "/tmp", "/var/tmp", "/run", dataFolder }.Where(IsUsableParent))
        {
            string folder = NewFolderName(parent);
            if (!await TryMakeFolderAsync(folder, user, cancellationToken))
            {
                continue;
            }

            if (await user.CanUseAsync(folder, cancellationToken))
            {
                return new ServerAddress(folder, SocketPort);
            }

            Directory.Delete(folder);
        }

        throw new StartupException(
            ExitCode.NoPostgres,
            "No folder for PostgreSQL's socket: neither the temporary folder (TMPDIR) nor /tmp, /var/tmp, /run and the data folder can be used.");
    }

    public static ServerAddress Of(PostmasterFile file) =>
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
    /// Whether a server can be started here: the socket's folder is made again where it is gone, and one that somebody
    /// else has made in its place is not trusted.
    /// </summary>
    public async Task<bool> PrepareAsync(ServerAccount user, CancellationToken cancellationToken)
    {
        if (!IsSocket)
        {
            return ListenAddress.IsFree(new IPEndPoint(IPAddress.Loopback, Port));
        }

        string parent = Path.GetDirectoryName(Host)!;
        if (!Directory.Exists(Host) && Directory.Exists(parent))
        {
            // Made under a name that nobody knows: under its own it could be somebody else's in the same moment.
            string fresh = NewFolderName(parent);
            if (!await TryMakeFolderAsync(fresh, user, cancellationToken))
            {
                return false;
            }

            try
            {
                Directory.Move(fresh, Host);
            }
            catch (IOException)
            {
                Directory.Delete(fresh); // Somebody has: whose it is comes next.
            }
        }

        return await user.OwnsAsync(Host, cancellationToken);
    }

    /// <summary>
    /// Whether some server listens here: where the cluster's own is dead, it is another's, such as that of the folder which this
    /// one was copied from.
    /// </summary>
    public async Task<bool> IsAnsweredAsync(CancellationToken cancellationToken)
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
    /// Deletes what a killed server left in the socket's folder. Its lock file names a process id, and a new server refuses
    /// to start while anybody has that, be it a thread of the silo. Only when no server runs.
    /// </summary>
    public void RemoveLeftOvers()
    {
        if (IsSocket)
        {
            File.Delete(SocketPath + ".lock");
            File.Delete(SocketPath);
        }
    }

    /// <summary>What to say when <see cref="PrepareAsync"/> is refused, and silos use the address.</summary>
    public StartupException Taken() => new(
        ExitCode.NoPostgres,
        $"The silos that use the private PostgreSQL reach it at {this}, which somebody else has taken, or which cannot be "
        + "made again. Free it, or stop all of these silos and start them again.");

    public override string ToString() => IsSocket ? Host : $"{Host}:{Port}";

    /// <summary>Makes this socket a link to the one of the server that listens at <paramref name="other"/>.</summary>
    public async Task<bool> TryLinkToAsync(ServerAddress other, ServerAccount user, CancellationToken cancellationToken)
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
    /// Removes the socket's folder once no server uses it. As the server's user: what somebody else has put in its place
    /// stays.
    /// </summary>
    public async Task ReleaseAsync(ServerAccount user)
    {
        if (IsSocket && IsMadeHere && Directory.Exists(Host))
        {
            await ChildProgram.RunAsync(user.Command("rm", ["-rf", Host], "/"), CancellationToken.None);
        }
    }

    private static async Task<bool> TryMakeFolderAsync(string folder, ServerAccount user, CancellationToken cancellationToken)
    {
        try
        {
            await user.MakeFolderAsync(folder, cancellationToken);
            return true;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return false; // Read-only, or not this user's.
        }
    }

    // Nobody could have taken it before.
    private static string NewFolderName(string parent) =>
        Path.Combine(parent, SocketFolderPrefix + Path.GetRandomFileName());

    private static bool IsUsableParent(string folder) =>
        Directory.Exists(folder) && folder.Length <= SocketFolderBytesMax - 25
        && folder.All(c => char.IsAsciiLetterOrDigit(c) || c is '/' or '-' or '_' or '.');
}
