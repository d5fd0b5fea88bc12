using Coordinator.Installation.Postgres;
using Coordinator.Peers.Startup;

namespace Coordinator.Tests.Installation;

/// <summary>
/// Tests the file that records the address of a data directory's private PostgreSQL. These tests do not start
/// PostgreSQL.
/// </summary>
[LinuxOnly]
public sealed class PostgresAddressFileTests : IAsyncLifetime
{
    private readonly string _folder = Directory.CreateTempSubdirectory("address-").FullName;
    private PostgresOsAccount _user = null!;
    private PostgresAddressFile _file = null!;
    private PostgresAddress _address = null!;

    private string Note => Path.Combine(_folder, "postgres.address");

    public async Task InitializeAsync()
    {
        _user = await PostgresOsAccount.ChooseAsync("postgres", CancellationToken.None);
        _file = new PostgresAddressFile(_folder, _user);
        _address = await ChooseAsync(isUsed: false);
    }

    public async Task DisposeAsync()
    {
        await _address.ReleaseAsync(_user);
        Directory.Delete(_folder, recursive: true);
    }

    [Fact]
    public async Task A_PostgreSQL_server_that_is_in_use_in_another_container_is_not_taken_over()
    {
        string[] note = await File.ReadAllLinesAsync(Note);
        await File.WriteAllLinesAsync(Note, [.. note[..3], $"{note[3]}0"]);

        StartupException rejection = await Assert.ThrowsAsync<StartupException>(() => ChooseAsync(isUsed: true));
        Assert.Equal(ExitCode.DataFolderInUse, rejection.ExitCode);

        // Simulate that the first container is gone and a new container has mounted its volume.
        Assert.Equal(_address, await ChooseAsync(isUsed: false));
        Assert.Equal(note, await File.ReadAllLinesAsync(Note));
        Assert.Equal(_address, await ChooseAsync(isUsed: true));
    }

    [Fact]
    public async Task An_address_file_from_an_earlier_version_is_accepted()
    {
        string[] note = [_address.Host, $"{_address.Port}", _folder];
        await File.WriteAllLinesAsync(Note, note);
        Assert.Equal(_address, await ChooseAsync(isUsed: true));
        Assert.Equal(note, (await File.ReadAllLinesAsync(Note))[..3]);
    }

    private Task<PostgresAddress> ChooseAsync(bool isUsed) =>
        _file.ChooseAsync(Path.Combine(_folder, "postgres", "cluster"), mayChange: !isUsed, CancellationToken.None);
}
