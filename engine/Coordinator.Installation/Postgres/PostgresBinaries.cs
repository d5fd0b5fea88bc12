namespace Coordinator.Installation.Postgres;

/// <summary>
/// A PostgreSQL installation, which is a folder that contains <c>initdb</c>, <c>pg_ctl</c> and <c>postgres</c> of one
/// version.
/// </summary>
internal sealed record PostgresBinaries(string Folder, Version Version)
{
    /// <summary>
    /// The oldest supported PostgreSQL major version. Coordinator uses <c>client_connection_check_interval</c>, which
    /// was added in PostgreSQL 14 (safety rule 7).
    /// </summary>
    public const int MinMajor = 14;

    private static readonly string Suffix = OperatingSystem.IsWindows() ? ".exe" : "";

    public string Initdb => PathOf(Folder, "initdb");

    public string PgCtl => PathOf(Folder, "pg_ctl");

    /// <summary>Returns whether this version can open data of a major version, or create new data for null.</summary>
    public bool Supports(int? dataMajor) => dataMajor is null ? Version.Major >= MinMajor : Version.Major == dataMajor;

    public static string PathOf(string folder, string program) => Path.Combine(folder, program + Suffix);

    public static bool AreIn(string folder) =>
        File.Exists(PathOf(folder, "initdb")) && File.Exists(PathOf(folder, "pg_ctl"))
        && File.Exists(PathOf(folder, "postgres"));
}
