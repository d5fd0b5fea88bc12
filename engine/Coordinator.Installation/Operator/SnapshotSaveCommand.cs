using Coordinator.Client;
using Coordinator.Grains.Backup;

namespace Coordinator.Installation.Operator;

/// <summary>
/// Fetches a group's snapshot from a silo, or those of all groups. Invariant: a file or folder of the wanted name is whole,
/// verified and durable, or isn't there.
/// </summary>
internal static class SnapshotSaveCommand
{
    /// <param name="path">Of a new file; of a new folder if it is for all groups.</param>
    /// <param name="group">Null: all.</param>
    /// <param name="options">Whom to trust, and the access token.</param>
    /// <param name="shows">Whether to print what was saved.</param>
    /// <exception cref="StartupException">The file or folder is there already, or the silo has not sent all.</exception>
    public static async Task SaveAsync(
        string path, int? group, string url, CoordinatorClientOptions options, CancellationToken stopping, bool shows = true)
    {
        using SnapshotClient source = new(url, options);
        await (group is { } one ? SaveAsync(path, source, one, shows, stopping) : SaveAllAsync(path, source, shows, stopping));
    }

    private static async Task SaveAsync(string file, SnapshotClient source, int group, bool shows, CancellationToken stopping)
    {
        await using NewSnapshotFile target = NewSnapshotFile.Create(file);
        await source.FetchAsync(group, target.Stream, waits: false, stopping);
        SnapshotFile snapshot = target.Verify();
        target.Keep();
        if (shows)
            await SnapshotShowCommand.WriteAsync(Console.Out, target.Path, snapshot);
    }

    private static async Task SaveAllAsync(string folder, SnapshotClient source, bool shows, CancellationToken stopping)
    {
        using NewSnapshotFolder target = NewSnapshotFolder.Create(folder);
        int groups = await source.CountGroupsAsync(stopping);
        // The silo sends one at a time, and may not have noticed yet that the one before has arrived.
        for (int group = 0; group < groups; group++)
            await target.AddAsync(group, stream => source.FetchAsync(group, stream, waits: true, stopping));
        target.Keep();
        if (shows)
            await SnapshotShowCommand.RunAsync(target.Path);
    }
}
