namespace Coordinator.Simulation.Running;

/// <summary>The parsed command-line options.</summary>
internal sealed record SimulationOptions
{
    public long Seeds { get; init; } = 100;

    public ulong From { get; init; } = 1;

    public ulong? Seed { get; init; }

    public ulong? Shrink { get; init; }

    public long? Limit { get; init; }

    public string? Only { get; init; }

    /// <summary>Gets the path of a client history file to check.</summary>
    public string? Check { get; init; }

    public string? Model { get; init; }

    public RetainedFaultsAndClients Reduction { get; init; } = RetainedFaultsAndClients.None;

    public bool Trace { get; init; }

    public bool Twice { get; init; }

    public bool Bugs { get; init; }
}
