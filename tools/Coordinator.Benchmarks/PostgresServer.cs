using System.Diagnostics;
using System.Globalization;
using Coordinator.Peers;
using Npgsql;

namespace Coordinator.Benchmarks;

/// <summary>A private PostgreSQL server that a silo started, as described by its files.</summary>
/// <param name="Folder">The data folder of the silo or peer that the server belongs to.</param>
internal sealed record PostgresServer(string Folder, int Pid, string SocketFolder, int Port)
{
    /// <summary>
    /// Returns the running or killed PostgreSQL servers of a silo's data folder. The main server comes first, followed
    /// by any per-peer servers.
    /// </summary>
    public static PostgresServer[] FindAll(string dataFolder)
    {
        string ofPeers = Path.Combine(dataFolder, "databases");
        string[] peers = Directory.Exists(ofPeers) ? Directory.GetDirectories(ofPeers) : [];
        return [.. peers.Order(StringComparer.Ordinal).Prepend(dataFolder).Select(Read).OfType<PostgresServer>()];
    }

    /// <summary>
    /// Returns a connection string for the PostgreSQL role that the silos use, which is allowed to create databases.
    /// </summary>
    public string ConnectionString(string database) => new NpgsqlConnectionStringBuilder
    {
        Host = SocketFolder.Length > 0 ? SocketFolder : "127.0.0.1",
        Port = Port,
        Username = "coordinator",
        Password = File.ReadAllText(Path.Combine(Folder, "postgres.password")),
        Database = database,
        SslMode = SslMode.Disable,
    }.ConnectionString;

    /// <summary>Creates a database, and returns its connection string.</summary>
    public async Task<string> CreateDatabaseAsync(string name, string template = "template1")
    {
        await using NpgsqlConnection connection = new($"{ConnectionString("postgres")};Pooling=false;Command Timeout=600");
        await connection.OpenAsync();
        await using NpgsqlCommand create = new($"CREATE DATABASE \"{name}\" TEMPLATE \"{template}\"", connection);
        await create.ExecuteNonQueryAsync();
        return ConnectionString(name);
    }

    /// <summary>
    /// Kills this PostgreSQL server if its silos left it running. Also deletes its socket folder, which remains after
    /// an unclean shutdown.
    /// </summary>
    public void Remove()
    {
        string commandLine = $"/proc/{Pid}/cmdline";
        // The process ID may have been reused, so identify the server by its unique socket folder in the command line.
        if (SocketFolder.Length > 0 && File.Exists(commandLine) && File.ReadAllText(commandLine).Contains(SocketFolder, StringComparison.Ordinal))
        {
            using var process = Process.GetProcessById(Pid);
            process.KillTree();
            process.WaitForExit();
        }
        if (Directory.Exists(SocketFolder))
            Directory.Delete(SocketFolder, recursive: true);
    }

    private static PostgresServer? Read(string folder)
    {
        string pidFile = Path.Combine(folder, "postgres", "cluster", "postmaster.pid");
        // The lines are the pid, data folder, start time, port and socket folder.
        string[] lines = File.Exists(pidFile) ? File.ReadAllLines(pidFile) : [];
        return lines.Length < 5 ? null : new PostgresServer(
            folder, int.Parse(lines[0], CultureInfo.InvariantCulture), lines[4].Trim(), int.Parse(lines[3], CultureInfo.InvariantCulture));
    }
}
