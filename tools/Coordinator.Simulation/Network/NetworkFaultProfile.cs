namespace Coordinator.Simulation.Network;

/// <summary>The delays and fault probabilities of the network.</summary>
internal sealed record NetworkFaultProfile
{
    public double LossChance { get; init; }

    public double DuplicationChance { get; init; }

    /// <summary>The probability that a message is delayed so long that later messages overtake it.</summary>
    public double StragglerChance { get; init; }

    public long StragglerMaxUs { get; init; } = 2_000_000;

    public long DelayMinUs { get; init; } = 100;

    public long DelayMaxUs { get; init; } = 1_500;
}
