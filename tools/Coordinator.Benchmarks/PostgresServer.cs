using System.Diagnostics;
using System.Globalization;
using Npgsql;

namespace Coordinator.Benchmarks;

/// <summary>A private PostgreSQL server that silos have started, as its files describe it.</summary>
/// <param name="Folder">Of the silo or of the peer that it is for.</param>
internal sealed record PostgresServer(string Folder, int Pid, string SocketFolder, int Port)
{
    /// <summary>
    /// Those of a silo's data folder that run, or that were killed: first the silos' own, then one for each peer where
    /// there are such.
    /// </summary>
    public static PostgresServer[] FindAll(string dataFolder)
    {
        string ofPeers = Path.Combine(dataFolder, "databases");
        string[] peers = Directory.Exists(ofPeers) ? Directory.GetDirectories(ofPeers) : [];
        return [.. peers.Order(StringComparer.Ordinal).Prepend(dataFolder).Select(Read).OfType<PostgresServer>()];
    }

    /// <summary>By the role that the silos have, which may create databases.</summary>
    public string ConnectionString(string database) => new NpgsqlConnectionStringBuilder
    {
        Host = SocketFolder.Length > 0 ? SocketFolder : "127.0.0.1",
        Port = Port,
        Username = "coordinator",
        Password = File.ReadAllText(Path.Combine(Folder, "postgres.password")),
        Database = database,
        SslMode = SslMode.Disable,
    }.ConnectionString;

    /// <summary>
    /// Ends one that its silos have left behind, and removes its socket's folder, which stays when they had no time to stop it in
    /// order.
    /// </summary>
    public void Remove()
    {
        string commandLine = $"/proc/{Pid}/cmdline";
        // The socket's folder is in no other server's command line: the process id may be somebody else's by now.
        if (SocketFolder.Length > 0 && File.Exists(commandLine) && File.ReadAllText(commandLine).Contains(SocketFolder, StringComparison.Ordinal))
        {
            using var process = Process.GetProcessById(Pid);
            process.Kill(entireProcessTree: true);
            process.WaitForExit();
        }
        if (Directory.Exists(SocketFolder))
            Directory.Delete(SocketFolder, recursive: true);
    }

    private static PostgresServer? Read(string folder)
    {
        string pidFile = Path.Combine(folder, "postgres", "cluster", "postmaster.pid");
        // Pid, data folder, start time, port, socket folder.
        string[] lines = File.Exists(pidFile) ? File.ReadAllLines(pidFile) : [];
        return lines.Length < 5 ? null : new PostgresServer(
            folder, int.Parse(lines[0], CultureInfo.InvariantCulture), lines[4].Trim(), int.Parse(lines[3], CultureInfo.InvariantCulture));
    }
}
