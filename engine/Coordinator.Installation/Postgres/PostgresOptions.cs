namespace Coordinator.Installation.Postgres;

/// <summary>Options that control how the private PostgreSQL is found and run.</summary>
/// <param name="BinFolder">
/// The folder that contains <c>initdb</c>, <c>pg_ctl</c> and <c>postgres</c>, or <see langword="null"/> to search for
/// it.
/// </param>
/// <param name="RunAs">The user that PostgreSQL runs as when the silo runs as root.</param>
/// <param name="StartTimeout">The maximum startup time, including crash recovery.</param>
/// <param name="Download">Whether a missing PostgreSQL is obtained through a package manager.</param>
internal sealed record PostgresOptions(string? BinFolder, string RunAs, TimeSpan StartTimeout, bool Download = true);
