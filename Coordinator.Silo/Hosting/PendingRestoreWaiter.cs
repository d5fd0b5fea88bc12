using Coordinator.Contracts;
using Coordinator.Grains.Storage;
using Coordinator.Peers.Startup;
using Coordinator.Server.Hosts;

namespace Coordinator.Silo.Hosting;

/// <summary>Delays a server that has --restore but no snapshot files, until another server has restored them.</summary>
/// <remarks>Invariant: such a server never creates a cluster, and never joins one that was not restored.</remarks>
internal static class PendingRestoreWaiter
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    /// <summary>Returns whether the files are missing, and other servers can use this server's databases.</summary>
    public static bool Applies(CoordinatorOptions options) => options is { Orleans.PrivateDatabases: 0, ConnectionString: not null, Restore.IsMissing: true };

    /// <exception cref="StartupException">The database is unusable or contains another cluster.</exception>
    public static async Task WaitAsync(CoordinatorOptions options, ILoggerFactory loggers, TimeProvider time, CancellationToken stopping)
    {
        string path = options.Restore!.File;
        loggers.CreateLogger("Coordinator").WaitingForRestore(path);
        // A bootstrap writes first to the database whose name sorts first.
        string connectionString = options.Orleans!.Databases.OrderBy(one => one.Key, StringComparer.Ordinal).Select(one => one.Value)
            .FirstOrDefault(options.ConnectionString!);
        try
        {
            await using PeerDatabase database = await PeerDatabase.OpenAsync(
                new() { ConnectionString = connectionString, AllowFsyncOff = options.AllowFsyncOff }, time, loggers, stopping);
            while (await database.ReadClusterAsync(stopping) is null)
                await Task.Delay(Interval, time, stopping);
            if (!await IsRestoredAsync(database, stopping))
            {
                throw new StartupException(
                    ExitCode.GroupNotStarted,
                    $"No snapshot files were found at {path}, and the database contains a cluster that was not restored. "
                    + "A restore requires empty databases. To use the existing cluster, start without --restore.");
            }
        }
        catch (Exception e) when (e is not StartupException && SiloHost.ToStartupException(e, connectionString) is { } explained)
        {
            throw explained;
        }
    }

    private static async Task<bool> IsRestoredAsync(PeerDatabase database, CancellationToken stopping) =>
        await database.ReadSiloAsync(stopping) is { Bootstrap: { } bootstrap }
            ? ClusterBootstrap.Parser.ParseFrom(bootstrap).Restore is not null
            : await database.ReadRestoredAsync(stopping) is not null;
}
