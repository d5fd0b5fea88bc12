using System.Collections;
using System.ComponentModel;
using System.Diagnostics;
using System.Formats.Tar;
using Coordinator.Peers.Startup;
using Coordinator.Tests.Architecture;

namespace Coordinator.Tests.Upgrade;

/// <summary>
/// An earlier Coordinator release. It is built once from the repository's history, into its own folder under
/// artifacts/.
/// </summary>
internal sealed class EarlierVersionBuild
{
    private const string LoadProject = "Load";
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromMinutes(20);

    private readonly string _commit;
    private readonly string _folder;
    private readonly Lazy<Task> _built;

    // Evaluated lazily. Waiting for git during static initialization would deadlock, because the thread that runs the
    // continuation would wait for the initialization to finish.
    private readonly Lazy<string?> _obstacle;

    private EarlierVersionBuild(string commit)
    {
        _commit = commit;
        _folder = Path.Combine(RepositoryRoot.Path, "artifacts", "earlier", commit);
        _built = new(BuildIfOutdatedAsync);
        _obstacle = new(() => File.Exists(Marker) ? null : FindObstacle());
    }

    /// <summary>
    /// The release that a cluster can be rolled back to until the upgrade is confirmed. Its build includes
    /// <see cref="LoadProgram"/>.
    /// </summary>
    public static EarlierVersionBuild PreviousRelease { get; } = new("45632c7bc163de9ea25533405ac83c2bea29394b");

    /// <summary>The reason why the release cannot be built, or null if it can.</summary>
    public string? SkipReason => _obstacle.Value;

    private static IEnumerable<string> ProgramSources =>
        from name in (string[])[nameof(LoadProgram), nameof(ServingInstanceProgram)]
        select Path.Combine(RepositoryRoot.Path, "Coordinator.Tests", "Upgrade", $"{name}.cs");

    /// <summary>The path of the marker file that is written after each successful build.</summary>
    private string Marker => Path.Combine(_folder, "complete");

    /// <summary>
    /// The build output folder. It is outside the source folder, because the .NET SDK excludes files under its output
    /// path from compilation.
    /// </summary>
    private string Output => Path.Combine(_folder, "built");

    /// <summary>Returns the folder that contains Coordinator.Silo.dll.</summary>
    public Task<string> FolderAsync() => OutputOfAsync("Coordinator.Silo");

    /// <summary>Returns the assembly of <see cref="LoadProgram"/> and <see cref="ServingInstanceProgram"/>.</summary>
    public async Task<string> LoadProgramAsync() => Path.Combine(await OutputOfAsync(LoadProject), $"{LoadProject}.dll");

    /// <summary>Returns the text of the release's files that match Git pathspecs, by path. Builds nothing.</summary>
    public async Task<Dictionary<string, string>> ReadFilesAsync(params string[] pathspecs)
    {
        DirectoryInfo folder = Directory.CreateTempSubdirectory("release-");
        try
        {
            string archive = Path.Combine(folder.FullName, "files.tar");
            await RunAsync(["git", "-C", RepositoryRoot.Path, "archive", "--format=tar", "--output", archive, _commit, "--", .. pathspecs]);
            DirectoryInfo files = folder.CreateSubdirectory("files");
            await TarFile.ExtractToDirectoryAsync(archive, files.FullName, overwriteFiles: false);
            return files.EnumerateFiles("*", SearchOption.AllDirectories)
                .ToDictionary(file => Path.GetRelativePath(files.FullName, file.FullName).Replace('\\', '/'), file => File.ReadAllText(file.FullName));
        }
        finally
        {
            folder.Delete(recursive: true);
        }
    }

    private async Task<string> OutputOfAsync(string project)
    {
        await _built.Value;
        return Path.Combine(Output, "bin", project, "debug");
    }

    private async Task BuildIfOutdatedAsync()
    {
        Directory.CreateDirectory(Path.GetDirectoryName(_folder)!);
        // Take a file lock, because another test run may be building the same release.
        using CancellationTokenSource timeout = new(WaitTimeout);
        await using FileStream alone = await FileLock.TakeAsync(_folder + ".lock", timeout.Token);
        string source = Path.Combine(_folder, "source");
        if (!File.Exists(Marker))
            await ExtractAsync(source);
        else if (File.GetLastWriteTimeUtc(Marker) > ProgramSources.Max(File.GetLastWriteTimeUtc))
            return;

        // Do not treat warnings as errors, because a newer compiler may warn about the old code. The shared compiler
        // server stays enabled, because it is already running. The release runs on the runtime of the tests.
        await RunAsync(
        [
            "dotnet", "build", await AddLoadProjectAsync(source), "--verbosity", "quiet", "--nologo", $"-p:ArtifactsPath={Output}",
            "-p:TreatWarningsAsErrors=false", "-p:RunAnalyzers=false", "-p:RollForward=Major", "-nodeReuse:false",
        ]);
        await File.WriteAllTextAsync(Marker, _commit);
    }

    private async Task ExtractAsync(string source)
    {
        if (Directory.Exists(_folder))
            Directory.Delete(_folder, recursive: true);
        Directory.CreateDirectory(source);
        string archive = Path.Combine(_folder, "source.tar");
        await RunAsync("git", "-C", RepositoryRoot.Path, "archive", "--format=tar", "--output", archive, _commit);
        await TarFile.ExtractToDirectoryAsync(archive, source, overwriteFiles: false);
        File.Delete(archive);

        // The release can require an SDK that is no longer installed.
        File.Delete(Path.Combine(source, "global.json"));
    }

    /// <summary>
    /// Adds a project that compiles the test programs to the release's sources. The project references the
    /// server, so one build produces the server, the client and the application instance.
    /// </summary>
    private static async Task<string> AddLoadProjectAsync(string source)
    {
        string project = Directory.CreateDirectory(Path.Combine(source, LoadProject)).FullName;
        await File.WriteAllTextAsync(Path.Combine(project, "Program.cs"), """
            using Coordinator.Tests.Upgrade;
            string[] lines = args[1].Split('\n');
            await (args[0] == ServingInstanceProgram.Name
                ? ServingInstanceProgram.RunAsync(lines, ServingInstanceProgram.AddCoordinator)
                : LoadProgram.RunAsync(lines));
            """);
        foreach (string file in ProgramSources)
            File.Copy(file, Path.Combine(project, Path.GetFileName(file)), overwrite: true);
        await File.WriteAllTextAsync(Path.Combine(project, $"{LoadProject}.csproj"), """
            <Project Sdk="Microsoft.NET.Sdk">
              <PropertyGroup><OutputType>Exe</OutputType></PropertyGroup>
              <ItemGroup>
                <ProjectReference Include="../integrations/Coordinator.InApplication/Coordinator.InApplication.csproj" />
                <ProjectReference Include="../Coordinator.Silo/Coordinator.Silo.csproj" ReferenceOutputAssembly="false" Private="false" />
              </ItemGroup>
            </Project>
            """);
        return project;
    }

    private string? FindObstacle()
    {
        try
        {
            (int code, string output) = TryRunAsync("git", "-C", RepositoryRoot.Path, "cat-file", "-e", _commit + "^{commit}")
                .GetAwaiter().GetResult();
            return code == 0 ? null : $"The history of this checkout lacks {_commit[..7]} (a shallow clone, or no clone): {output.Trim()}";
        }
        catch (Win32Exception e)
        {
            return $"{_commit[..7]} must be built from the repository's history, but git could not be started: {e.Message}";
        }
    }

    private static async Task RunAsync(params string[] words)
    {
        (int code, string output) = await TryRunAsync(words);
        if (code != 0)
            throw new InvalidOperationException($"{string.Join(' ', words)} exited with code {code}:\n{output}");
    }

    private static async Task<(int Code, string Output)> TryRunAsync(params string[] words)
    {
        ProcessStartInfo info = new(words[0], words[1..]) { RedirectStandardOutput = true, RedirectStandardError = true };
        // The MSBuild variables that `dotnet test` sets for its own build must not affect this build.
        foreach (string name in Environment.GetEnvironmentVariables().Cast<DictionaryEntry>().Select(variable => (string)variable.Key))
        {
            if (name.StartsWith("MSBuild", StringComparison.OrdinalIgnoreCase))
                info.Environment.Remove(name);
        }
        // The compiler does not live long enough to gain from profile-guided compilation.
        info.Environment["DOTNET_TieredPGO"] = "0";
        using Process process = Process.Start(info)!;
        Task<string> errors = process.StandardError.ReadToEndAsync();
        string output = await process.StandardOutput.ReadToEndAsync().WaitAsync(WaitTimeout).ConfigureAwait(false);
        output += await errors.WaitAsync(WaitTimeout).ConfigureAwait(false);
        await process.WaitForExitAsync().WaitAsync(WaitTimeout).ConfigureAwait(false);
        return (process.ExitCode, output);
    }
}
