using Coordinator.Installation.Postgres;

namespace Coordinator.Installation;

/// <summary>Where a silo keeps what it stores.</summary>
internal record StorageOptions
{
    public const string SectionName = "Coordinator";

    /// <summary>Absolute.</summary>
    public required string DataFolder { get; init; }

    /// <summary>
    /// The data folder of a silo on this machine that this one is to run beside, over the same PostgreSQL; null: it is the first.
    /// </summary>
    public required string? Join { get; init; }

    /// <summary>What the silos of this machine share is kept in this folder.</summary>
    public string SharedFolder => Join ?? DataFolder;

    /// <summary>Of what this machine knows of the databases, in case they go back in time.</summary>
    public string WitnessFolder => Path.Combine(SharedFolder, "witness");

    public required PostgresOptions Postgres { get; init; }

    /// <summary>ConnectionStrings:Coordinator: a server to use in place of a private one.</summary>
    public required string? ConnectionString { get; init; }
}
