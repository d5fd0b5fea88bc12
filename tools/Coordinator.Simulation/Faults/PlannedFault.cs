using System.Globalization;

namespace Coordinator.Simulation.Faults;

/// <summary>One occurrence of a fault. Its number identifies it in a run that omits other faults.</summary>
/// <param name="Seed">
/// The seed for the fault's own choices, so that omitting one fault does not affect the others.
/// </param>
internal sealed record PlannedFault(int Number, long AtUs, FaultKind Kind, ulong Seed)
{
    public override string ToString() =>
        string.Create(CultureInfo.InvariantCulture, $"fault {Number} at {AtUs / 1e6:0.000} s: {Kind}");
}
