using System.Runtime.Versioning;
using Coordinator.Client.Liveness;

namespace Coordinator.Tests.Client;

/// <summary>Tests that a liveness file proves an exit, and that nothing else does.</summary>
[SupportedOSPlatform("linux")]
public abstract class LivenessFileTests : IDisposable
{
    private readonly Func<string, LivenessFolder> _open;
    private readonly LivenessFolder _folder;

    private LivenessFileTests(Func<string, LivenessFolder> open) => (_open, _folder) = (open, open($"/dev/shm/liveness-{Guid.NewGuid():N}"));

    public void Dispose()
    {
        if (Directory.Exists(_folder.Path))
            Directory.Delete(_folder.Path, recursive: true);
        GC.SuppressFinalize(this);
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

        File.Move(PathOf("moved"), PathOf("a"));
        Assert.False(_folder.ProvesExit("a"));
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

        Assert.Null(_open(PathOf("link")).TryCreate("a"));
    }

    [LivenessFact]
    public async Task A_file_with_another_identity_proves_nothing()
    {
        await AbandonAsync("a");
        byte[] content = await File.ReadAllBytesAsync(PathOf("a"));
        content[0]++;

        await File.WriteAllBytesAsync(PathOf("a"), content);

        Assert.False(_folder.ProvesExit("a"));
    }

    [LivenessFact]
    public async Task The_proof_of_a_long_session_survives_the_next_start()
    {
        await AbandonAsync("old");
        File.SetLastWriteTimeUtc(PathOf("old"), DateTime.UtcNow.AddDays(-1));

        using LivenessFile next = _open(_folder.Path).TryCreate("next")!;

        Assert.True(File.Exists(PathOf("old")));
    }

    [LivenessFact]
    public async Task A_new_process_deletes_the_old_files_of_exited_processes_from_a_full_directory()
    {
        using LivenessFile alive = _folder.TryCreate("alive")!;
        await AbandonAsync("old");
        await AbandonAsync("recent");
        for (int i = 0; i < LivenessFolder.KeptFiles; i++)
            await File.WriteAllBytesAsync(PathOf($"{i}"), []);
        File.SetLastWriteTimeUtc(PathOf("alive"), DateTime.UtcNow.AddDays(-1));
        File.SetLastWriteTimeUtc(PathOf("old"), DateTime.UtcNow.AddDays(-1));

        using LivenessFile next = _open(_folder.Path).TryCreate("next")!;

        Assert.Equal(
            ["alive", "next", "recent"],
            Directory.GetFiles(_folder.Path).Select(Path.GetFileName).Order(StringComparer.Ordinal).Skip(LivenessFolder.KeptFiles));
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

    public sealed class Linux() : LivenessFileTests(path => new LinuxLivenessFolder(path));

    public sealed class Portable() : LivenessFileTests(path => new PortableLivenessFolder(path));
}
