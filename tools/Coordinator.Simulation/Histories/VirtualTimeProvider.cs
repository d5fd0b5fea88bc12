using Coordinator.Simulation.Engine;

namespace Coordinator.Simulation.Histories;

/// <summary>Exposes the simulation's virtual time as a <see cref="TimeProvider"/>.</summary>
internal sealed class VirtualTimeProvider(EventQueue events) : TimeProvider
{
    public override long TimestampFrequency => 1_000_000;

    public override long GetTimestamp() => events.NowUs;
}
