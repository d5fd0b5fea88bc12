namespace Coordinator.Silo.Backups;

/// <summary>Options for automatic backups.</summary>
/// <param name="Folder">The absolute path of the folder that holds one subfolder per backup.</param>
/// <param name="Keep">The number of most recent backups to keep, at least 1.</param>
internal sealed record BackupOptions(string Folder, TimeSpan Every, int Keep)
{
    public static readonly TimeSpan DefaultEvery = TimeSpan.FromDays(1);

    public const int DefaultKeep = 7;
}
