namespace Coordinator.Installation.Postgres;

/// <summary>A package manager that can download PostgreSQL without root and without changing the system.</summary>
internal interface IPackageManager
{
    string Name { get; }

    /// <summary>
    /// Downloads PostgreSQL into an empty folder, and returns the subfolder that contains the binaries.
    /// </summary>
    /// <param name="major">The required major version, or null for the package manager's default.</param>
    /// <exception cref="IOException">The download failed.</exception>
    Task<string> DownloadAsync(int? major, string folder, ILogger logger, CancellationToken cancellationToken);
}
