using Coordinator.Peers.Startup;

namespace Coordinator.Tests.Installation;

public sealed class FolderLockTests : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("lock-test-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Fact]
    public void The_error_for_a_locked_folder_includes_the_folder_path_and_the_pid_of_the_lock_holder()
    {
        using FolderLock held = FolderLock.Take(_folder);
        StartupException rejection = Assert.Throws<StartupException>(() => FolderLock.Take(_folder));
        Assert.Equal(ExitCode.DataFolderInUse, rejection.ExitCode);
        Assert.Contains(_folder, rejection.Message, StringComparison.Ordinal);
        Assert.Contains($"pid {Environment.ProcessId}", rejection.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_released_folder_can_be_locked_again()
    {
        FolderLock.Take(_folder).Dispose();
        FolderLock.Take(_folder).Dispose();
    }

    [Fact]
    [LinuxOnly]
    public void A_full_disk_is_not_reported_as_a_folder_in_use()
    {
        string holder = Path.Combine(_folder, "silo.pid");
        File.CreateSymbolicLink(holder, "/dev/full");
        StartupException rejection = Assert.Throws<StartupException>(() => FolderLock.Take(_folder));
        Assert.Equal(ExitCode.Failed, rejection.ExitCode);
        Assert.Contains("No space left", rejection.Message, StringComparison.Ordinal);

        // Verify that the failed attempt did not leave the folder locked.
        File.Delete(holder);
        FolderLock.Take(_folder).Dispose();
    }

    [Fact]
    public void A_data_directory_is_rejected_if_its_parent_path_is_a_file()
    {
        string file = Path.Combine(_folder, "file");
        File.WriteAllText(file, "");
        StartupException rejection = Assert.Throws<StartupException>(() => DataFolder.Open(Path.Combine(file, "data")));
        Assert.Contains(file, rejection.Message, StringComparison.Ordinal);
    }
}
