using System.Runtime.Versioning;
using Coordinator.Client.Liveness;

namespace Coordinator.Tests.Client;

/// <summary>Tests that a liveness file proves an exit, and that nothing else does.</summary>
[SupportedOSPlatform("linux")]
public sealed class LivenessFileTests : IDisposable
{
    private readonly LivenessFolder _folder = new($"/dev/shm/liveness-{Guid.NewGuid():N}");

    public void Dispose()
    {
        if (Directory.Exists(_folder.Path))
            Directory.Delete(_folder.Path, recursive: true);
    }

    [LivenessFact]
    public async Task Only_a_file_that_was_closed_without_being_disposed_proves_an_exit()
    {
        using LivenessFile alive = _folder.TryCreate("a.alive")!;
        _folder.TryCreate("a.disposed")!.Dispose();
        await AbandonAsync("a.exited");
        await AbandonAsync("b.exited");

        Assert.Equal(["a.exited"], _folder.FindExited("a."));
        Assert.False(_folder.ProvesExit("a.alive"));
        Assert.False(_folder.ProvesExit("a.disposed"));
        Assert.False(File.Exists(PathOf("a.disposed")));
    }

    [LivenessFact]
    public void A_disposed_file_proves_nothing_even_if_it_could_not_be_deleted()
    {
        using (_folder.TryCreate("a"))
            File.Move(PathOf("a"), PathOf("moved"));

        Assert.False(_folder.ProvesExit("moved"));
    }

    [LivenessFact]
    public async Task A_copy_proves_nothing()
    {
        await AbandonAsync("a");

        File.Copy(PathOf("a"), PathOf("copy"));

        Assert.Equal(["a"], _folder.FindExited(""));
    }

    [LivenessFact]
    public async Task A_directory_that_other_users_can_access_is_not_used()
    {
        await AbandonAsync("a");

        File.SetUnixFileMode(_folder.Path, File.GetUnixFileMode(_folder.Path) | UnixFileMode.OtherRead);

        Assert.Null(_folder.TryCreate("b"));
        Assert.False(_folder.ProvesExit("a"));
        Assert.Empty(_folder.FindExited(""));
    }

    [LivenessFact]
    public void A_link_to_a_directory_is_not_used()
    {
        Assert.True(_folder.TryPrepare());
        Directory.CreateSymbolicLink(PathOf("link"), _folder.Path);

        Assert.Null(new LivenessFolder(PathOf("link")).TryCreate("a"));
    }

    [LivenessFact]
    public async Task A_new_process_deletes_the_old_files_of_exited_processes()
    {
        using LivenessFile alive = _folder.TryCreate("alive")!;
        await AbandonAsync("old");
        await AbandonAsync("recent");
        File.SetLastWriteTimeUtc(PathOf("alive"), DateTime.UtcNow.AddDays(-1));
        File.SetLastWriteTimeUtc(PathOf("old"), DateTime.UtcNow.AddDays(-1));

        using LivenessFile next = new LivenessFolder(_folder.Path).TryCreate("next")!;

        Assert.Equal(["alive", "next", "recent"], Directory.GetFiles(_folder.Path).Select(Path.GetFileName).Order(StringComparer.Ordinal));
    }

    private string PathOf(string name) => Path.Combine(_folder.Path, name);

    private async Task AbandonAsync(string name)
    {
        _folder.TryCreate(name)!.Close();
        // A process that another test is starting shares the lock until it has loaded its program.
        using CancellationTokenSource timeout = new(TimeSpan.FromSeconds(60));
        while (!_folder.ProvesExit(name))
            await Task.Delay(10, timeout.Token);
    }
}
