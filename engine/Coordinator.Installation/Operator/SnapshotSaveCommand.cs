using Coordinator.Client;
using Coordinator.Grains.Backup;
using Coordinator.Peers.Startup;

namespace Coordinator.Installation.Operator;

/// <summary>Downloads the snapshot of one group or of all groups from a silo.</summary>
/// <remarks>Invariant: the target file or folder exists only if it is complete, verified and durable.</remarks>
internal static class SnapshotSaveCommand
{
    /// <summary>Saves the snapshot of one group or of all groups.</summary>
    /// <param name="path">The new file, or the new folder if all groups are saved.</param>
    /// <param name="group">The group, or <see langword="null"/> for all groups.</param>
    /// <param name="options">The certificate trust settings and the access token.</param>
    /// <param name="shows">Whether to print a summary.</param>
    /// <exception cref="StartupException">The file or folder already exists, or the download failed.</exception>
    public static async Task SaveAsync(
        string path, int? group, string url, CoordinatorClientOptions options, CancellationToken stopping, bool shows = true)
    {
        using SnapshotDownloader source = new(url, options);
        await (group is { } one ? SaveAsync(path, source, one, shows, stopping) : SaveAllAsync(path, source, shows, stopping));
    }

    private static async Task SaveAsync(string file, SnapshotDownloader source, int group, bool shows, CancellationToken stopping)
    {
        await using PendingSnapshotFile target = PendingSnapshotFile.Create(file);
        await source.FetchAsync(group, target.Stream, waits: false, stopping);
        SnapshotFile snapshot = target.Verify();
        target.Keep();
        if (shows)
            await SnapshotShowCommand.WriteAsync(Console.Out, target.Path, snapshot);
    }

    private static async Task SaveAllAsync(string folder, SnapshotDownloader source, bool shows, CancellationToken stopping)
    {
        using PendingSnapshotFolder target = PendingSnapshotFolder.Create(folder);
        int groups = await source.CountGroupsAsync(stopping);
        // Wait and retry if the silo is busy. The silo sends one snapshot at a time and may not have noticed yet that
        // the previous download has finished.
        for (int group = 0; group < groups; group++)
            await target.AddAsync(group, stream => source.FetchAsync(group, stream, waits: true, stopping));
        target.Keep();
        if (shows)
            await SnapshotShowCommand.RunAsync(target.Path);
    }
}
