using System.Diagnostics;
using System.Globalization;
using System.Text.RegularExpressions;
using Coordinator.Peers.Startup;

namespace Coordinator.Installation.Postgres;

/// <summary>
/// Finds the PostgreSQL binaries on this machine. If <c>Coordinator:Postgres:BinFolder</c> is set, only that folder is
/// used. Otherwise, this class searches <c>PATH</c>, the standard installation folders (newest version first) and the
/// download cache. An existing data folder requires the PostgreSQL major version that created its data.
/// </summary>
internal sealed partial class InstalledPostgresFinder(
    string? binFolder, string? pathVariable, IReadOnlyList<string> usualFolders, PostgresDownloadCache? cache = null)
{
    public const string OptionName = "Coordinator:Postgres:BinFolder";

    public static InstalledPostgresFinder OfThisMachine(string? binFolder) =>
        new(binFolder, Environment.GetEnvironmentVariable("PATH"), UsualFolders(), PostgresDownloadCache.OfCurrentUser());

    /// <summary>Finds a suitable PostgreSQL installation.</summary>
    /// <param name="dataMajor">
    /// The major version of the existing PostgreSQL cluster, or <see langword="null"/> if there is none yet.
    /// </param>
    /// <param name="failures">The failed attempts to obtain PostgreSQL, which the error message includes.</param>
    /// <exception cref="StartupException">No installation is suitable.</exception>
    public async Task<PostgresBinaries> FindAsync(int? dataMajor, IReadOnlyList<string> failures, CancellationToken cancellationToken)
    {
        List<PostgresBinaries> found = await ListAsync(cancellationToken);
        return found.Find(programs => programs.Supports(dataMajor)) ?? throw new StartupException(ExitCode.NoPostgres, Explain(found, dataMajor, failures));
    }

    public Task<PostgresBinaries> FindAsync(int? dataMajor, CancellationToken cancellationToken) => FindAsync(dataMajor, [], cancellationToken);

    public async Task<PostgresBinaries?> TryFindAsync(int? dataMajor, CancellationToken cancellationToken) =>
        (await ListAsync(cancellationToken)).Find(programs => programs.Supports(dataMajor));

    private async Task<List<PostgresBinaries>> ListAsync(CancellationToken cancellationToken)
    {
        List<PostgresBinaries> found = [];
        foreach (string folder in CandidateFolders().Distinct().Where(PostgresBinaries.AreIn))
        {
            if (await ReadVersionAsync(folder, cancellationToken) is { } version)
            {
                found.Add(new PostgresBinaries(folder, version));
            }
        }

        return found;
    }

    private IEnumerable<string> CandidateFolders()
    {
        if (binFolder is not null)
        {
            return [Path.GetFullPath(binFolder)];
        }

        IEnumerable<string> onPath = (pathVariable ?? "")
            .Split(Path.PathSeparator, StringSplitOptions.RemoveEmptyEntries)
            .Select(folder => PostgresBinaries.PathOf(folder, "initdb"))
            .Where(File.Exists)
            .Select(ResolveProgramFolder);
        return onPath.Concat(usualFolders.SelectMany(ExpandNewestFirst)).Concat(cache?.BinFolders ?? []);
    }

    // Resolve a link such as /usr/local/bin/initdb, because the other binaries are next to its target.
    private static string ResolveProgramFolder(string program) =>
        Path.GetDirectoryName(File.ResolveLinkTarget(program, returnFinalTarget: true)?.FullName ?? program)!;

    /// <summary>
    /// Expands the single <c>*</c> in a pattern to the existing folders, highest version number first.
    /// </summary>
    private static IEnumerable<string> ExpandNewestFirst(string pattern)
    {
        int star = pattern.IndexOf('*', StringComparison.Ordinal);
        if (star < 0)
        {
            return [pattern];
        }

        int from = pattern.LastIndexOf('/', star) + 1;
        int to = pattern.IndexOf('/', star);
        string parent = pattern[..from];
        return Directory.Exists(parent)
            ? Directory.EnumerateDirectories(parent, pattern[from..to])
                .OrderByDescending(folder => FirstNumber(Path.GetFileName(folder)))
                .Select(folder => folder + pattern[to..])
            : [];
    }

    private static double FirstNumber(string name) =>
        Number().Match(name) is { Success: true } match
            ? double.Parse(match.Value, CultureInfo.InvariantCulture)
            : -1;

    private static IReadOnlyList<string> UsualFolders()
    {
        if (OperatingSystem.IsWindows())
        {
            return [$"{Environment.GetFolderPath(Environment.SpecialFolder.ProgramFiles).Replace('\\', '/')}/PostgreSQL/*/bin"];
        }

        return OperatingSystem.IsMacOS()
            ? [
                "/opt/homebrew/opt/postgresql@*/bin", "/usr/local/opt/postgresql@*/bin",
                "/Applications/Postgres.app/Contents/Versions/*/bin", "/Library/PostgreSQL/*/bin",
            ]
            : [
                "/usr/lib/postgresql/*/bin", "/usr/pgsql-*/bin", "/usr/lib/postgresql*/bin", "/usr/libexec/postgresql*/bin",
                "/usr/local/pgsql/bin", "/opt/postgresql/*/bin", "/home/linuxbrew/.linuxbrew/opt/postgresql@*/bin",
            ];
    }

    private static async Task<Version?> ReadVersionAsync(string folder, CancellationToken cancellationToken)
    {
        ProcessStartInfo start = new(PostgresBinaries.PathOf(folder, "postgres"), ["--version"]);
        try
        {
            ChildProcessResult result = await ChildProcessRunner.RunAsync(start, cancellationToken);
            return ParseVersion(result.Output);
        }
        catch (System.ComponentModel.Win32Exception)
        {
            return null; // Treat a binary that this machine cannot run as missing.
        }
    }

    /// <summary>
    /// Parses the output of <c>postgres --version</c>. For example, "postgres (PostgreSQL) 15.18 (Debian …)" is 15.18,
    /// and "postgres (PostgreSQL) 18beta1" is 18.0.
    /// </summary>
    internal static Version? ParseVersion(string output) =>
        VersionNumber().Match(output) is { Success: true } match
            ? new Version(
                int.Parse(match.Groups[1].Value, CultureInfo.InvariantCulture),
                match.Groups[2].Success ? int.Parse(match.Groups[2].Value, CultureInfo.InvariantCulture) : 0)
            : null;

    private string Explain(List<PostgresBinaries> found, int? dataMajor, IReadOnlyList<string> failures)
    {
        string wanted = dataMajor is null
            ? $"PostgreSQL (version {PostgresBinaries.MinMajor} or later)"
            : $"PostgreSQL {dataMajor}, which created the database in the data folder,";
        string where = binFolder is not null
            ? $"in {Path.GetFullPath(binFolder)} (set by {OptionName})"
            : "on PATH or in the standard installation folders";
        string others = found.Count == 0
            ? ""
            : $" Found: {string.Join(", ", found.Select(p => $"{p.Version} in {p.Folder}"))}.";
        string change = dataMajor is null
            ? ""
            : "\n  - switch to another version: see \"Upgrade a private PostgreSQL\" in docs/operations/upgrades.md";
        return $"""
            {wanted} was not found {where}.{others}{string.Concat(failures.Select(failure => "\n" + failure))}
            Do one of the following:
              - install it: {SystemPackageInstaller.Advice(dataMajor)}
              - set {OptionName} to the folder that contains initdb, pg_ctl and postgres
              - set ConnectionStrings__Coordinator to use an existing PostgreSQL server, for example
                "Host=localhost;Username=coordinator;Password=…;Database=coordinator"{change}
            """;
    }

    [GeneratedRegex(@"\d+(\.\d+)?")]
    private static partial Regex Number();

    [GeneratedRegex(@"PostgreSQL\) (\d+)(?:\.(\d+))?")]
    private static partial Regex VersionNumber();
}
