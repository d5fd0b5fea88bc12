using System.Globalization;

namespace Coordinator.Simulation.Faults;

/// <summary>
/// One occurrence of a fault. The fault keeps its number even if the run is replayed without some of the other faults.
/// </summary>
/// <param name="Seed">
/// The seed for the fault's own random choices, so that omitting one fault does not affect the others.
/// </param>
internal sealed record PlannedFault(int Number, long AtUs, FaultKind Kind, ulong Seed)
{
    public override string ToString() =>
        string.Create(CultureInfo.InvariantCulture, $"fault {Number} at {AtUs / 1e6:0.000} s: {Kind}");
}
