using System.Runtime.Versioning;
using Coordinator.Peers.Startup;

namespace Coordinator.Tests.Installation;

public sealed class FileLockTests : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("file-lock-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Fact]
    public void A_file_lock_can_have_many_shared_holders_or_one_exclusive_holder()
    {
        string path = Path.Combine(_folder, "lock");
        using (FileStream alone = FileLock.TryTake(path)!)
        {
            Assert.Null(FileLock.TryTake(path));
            Assert.Null(FileLock.TryShare(path));
        }

        using (FileStream first = FileLock.TryShare(path)!)
        using (FileStream second = FileLock.TryShare(path)!)
        {
            Assert.Null(FileLock.TryTake(path));
        }

        FileLock.TryTake(path)!.Dispose();
    }

    [Fact]
    public void A_file_is_opened_with_the_access_that_locking_on_a_network_file_system_requires()
    {
        string path = Path.Combine(_folder, "lock");
        using (FileStream alone = FileLock.TryTake(path)!)
        {
            // NFS rejects an exclusive lock on a file that is not open for writing.
            Assert.True(alone.CanWrite);
        }

        // On NFS, .NET does not take a shared lock on a file that is open for writing.
        using FileStream shared = FileLock.TryShare(path)!;
        Assert.False(shared.CanWrite);
    }

    [UnprivilegedFact]
    [UnsupportedOSPlatform("windows")]
    public void A_read_only_file_can_still_be_locked()
    {
        string path = Path.Combine(_folder, "lock");
        File.WriteAllText(path, "");
        File.SetUnixFileMode(path, UnixFileMode.UserRead);
        using FileStream alone = FileLock.TryTake(path)!;
        Assert.Null(FileLock.TryShare(path));
    }
}
