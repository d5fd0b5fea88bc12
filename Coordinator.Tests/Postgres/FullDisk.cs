using Coordinator.Installation.Postgres;
using Npgsql;

namespace Coordinator.Tests.Postgres;

/// <summary>
/// Makes a PostgreSQL server reject all sessions as it does on a full disk, with "could not write init file" (XX000).
/// A limit on the size of files replaces the full disk, because mounting a small file system requires root.
/// </summary>
internal sealed class FullDisk(PostgresServer server) : IAsyncDisposable
{
    private const string Sessions = "FROM pg_stat_activity WHERE backend_type = 'client backend' AND datname <> 'postgres'";

    private string InitFile => Path.Combine(server.DataFolder, "global", "pg_internal.init");

    public async Task FillAsync()
    {
        await using NpgsqlConnection admin = await server.ConnectAsync("postgres");
        // A new session writes this cache file if it cannot read it. A session cannot replace a directory.
        await UntilAsync(TryReplaceInitFile);
        await LimitFileSizeAsync("4096");

        await using NpgsqlCommand terminate = new($"SELECT count(pg_terminate_backend(pid)) {Sessions}", admin);
        await UntilAsync(async () => await terminate.ExecuteScalarAsync() is 0L);
    }

    public async ValueTask DisposeAsync()
    {
        await LimitFileSizeAsync("unlimited");
        if (Directory.Exists(InitFile))
            Directory.Delete(InitFile);
    }

    private bool TryReplaceInitFile()
    {
        try
        {
            File.Delete(InitFile);
            Directory.CreateDirectory(InitFile);
            return true;
        }
        catch (IOException) when (File.Exists(InitFile))
        {
            // A new session has just written the file again.
            return false;
        }
    }

    // Only new sessions inherit the limit.
    private async Task LimitFileSizeAsync(string bytes)
    {
        using Postmaster postmaster = Postmaster.Find(server.DataFolder)!;
        await PostgresPrograms.RunAsync("/usr/bin/prlimit", $"--pid={postmaster.Pid}", $"--fsize={bytes}:");
    }
}
