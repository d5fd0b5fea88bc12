using System.ComponentModel;
using System.Diagnostics;
using Coordinator.Installation.Postgres;
using Coordinator.Peers.Startup;

namespace Coordinator.Tests.Installation;

/// <summary>Tests the search for PostgreSQL binaries, using stub programs that only print their version.</summary>
[LinuxOnly]
public sealed class InstalledPostgresFinderTests : IDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("search-test-").FullName;

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Fact]
    public async Task The_standard_installation_folder_with_the_highest_version_number_is_chosen()
    {
        Install("usual/9.6/bin", "9.6.24");
        Install("usual/15/bin", "15.4");
        string newest = Install("usual/101/bin", "101.1");
        Assert.Equal(newest, (await FindAsync()).Folder);
    }

    [Fact]
    public async Task PATH_takes_precedence_over_the_standard_folders()
    {
        Install("usual/17/bin", "17.1");
        string onPath = Install("path", "15.4");
        Assert.Equal(onPath, (await FindAsync(path: onPath)).Folder);
    }

    [Fact]
    public async Task A_symbolic_link_on_PATH_resolves_to_the_folder_of_its_target()
    {
        string real = Install("real", "15.4");
        string links = Directory.CreateDirectory(Path.Combine(_root, "links")).FullName;
        File.CreateSymbolicLink(Path.Combine(links, "initdb"), Path.Combine(real, "initdb"));
        Assert.Equal(real, (await FindAsync(path: links)).Folder);
    }

    [Fact]
    public async Task An_existing_data_directory_uses_the_version_that_created_it()
    {
        string old = Install("usual/14/bin", "14.9");
        Install("usual/17/bin", "17.1");
        Assert.Equal(old, (await FindAsync(dataMajor: 14)).Folder);
    }

    [Fact]
    public async Task A_data_directory_is_rejected_if_its_PostgreSQL_version_is_not_installed()
    {
        Install("usual/17/bin", "17.1");
        StartupException rejection = await Assert.ThrowsAsync<StartupException>(() => FindAsync(dataMajor: 14));
        Assert.Contains("PostgreSQL 14", rejection.Message, StringComparison.Ordinal);
        Assert.Contains("17.1", rejection.Message, StringComparison.Ordinal);
        Assert.Contains("docs/operations/upgrades.md", rejection.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_configured_folder_is_the_only_place_searched()
    {
        Install("usual/17/bin", "17.1");
        string chosen = Install("chosen", "15.4");
        Assert.Equal(chosen, (await FindAsync(option: chosen)).Folder);
        await Assert.ThrowsAsync<StartupException>(() => FindAsync(option: Path.Combine(_root, "nothing")));
    }

    [Fact]
    public async Task Outdated_or_incomplete_installations_are_not_used()
    {
        Install("usual/13/bin", "13.9");
        File.Delete(Path.Combine(Install("usual/16/bin", "16.1"), "pg_ctl"));
        StartupException rejection = await Assert.ThrowsAsync<StartupException>(() => FindAsync());
        Assert.Contains("13.9", rejection.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("postgres (PostgreSQL) 15.18 (Debian 15.18-0+deb12u1)", "15.18")]
    [InlineData("postgres (PostgreSQL) 18beta1", "18.0")]
    public void The_version_is_parsed_from_the_program_output(string output, string version) =>
        Assert.Equal(version, InstalledPostgresFinder.ParseVersion(output)?.ToString());

    private Task<PostgresBinaries> FindAsync(string? option = null, string? path = null, int? dataMajor = null) =>
        new InstalledPostgresFinder(option, path, [$"{_root}/usual/*/bin"]).FindAsync(dataMajor, CancellationToken.None);

    private string Install(string folder, string version)
    {
        string full = Directory.CreateDirectory(Path.Combine(_root, folder)).FullName;
        foreach (string name in new[] { "initdb", "pg_ctl", "postgres" })
        {
            string program = Path.Combine(full, name);
            File.WriteAllText(program, $"#!/bin/sh\necho 'postgres (PostgreSQL) {version}'\n");
            if (!OperatingSystem.IsWindows())
            {
                File.SetUnixFileMode(program, UnixFileMode.UserRead | UnixFileMode.UserExecute);
            }
        }

        WaitUntilItStarts(Path.Combine(full, "postgres"));
        return full;
    }

    /// <summary>
    /// Waits until the program can be executed. A process forked by another test can briefly inherit a write handle to
    /// the program file. While that handle is open, execution fails with "text file busy".
    /// </summary>
    private static void WaitUntilItStarts(string program)
    {
        const int TextFileBusy = 26;
        while (true)
        {
            try
            {
                using Process started = Process.Start(new ProcessStartInfo(program) { RedirectStandardOutput = true })!;
                started.WaitForExit();
                return;
            }
            catch (Win32Exception e) when (e.NativeErrorCode == TextFileBusy)
            {
                Thread.Sleep(5);
            }
        }
    }
}
