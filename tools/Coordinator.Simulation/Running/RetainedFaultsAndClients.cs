using System.Globalization;
using Coordinator.Simulation.Cluster;
using Coordinator.Simulation.Faults;
using Coordinator.Simulation.Network;

namespace Coordinator.Simulation.Running;

/// <summary>Selects the faults and clients to keep when a failing simulation run is reduced to a smaller run.</summary>
/// <remarks>
/// The remaining faults and clients make the same random choices as in the full run, as long as they encounter the same
/// state.
/// </remarks>
internal sealed record RetainedFaultsAndClients
{
    public static readonly RetainedFaultsAndClients None = new();

    /// <summary>Gets the numbers of the faults to keep, or <see langword="null"/> to keep all faults.</summary>
    public IReadOnlyList<int>? Faults { get; init; }

    /// <summary>Gets the numbers of the clients to keep, or <see langword="null"/> to keep all clients.</summary>
    public IReadOnlyList<int>? Clients { get; init; }

    /// <summary>
    /// Gets the virtual time at which all faults end. The value applies only if it is earlier than the end time that
    /// the seed selects.
    /// </summary>
    public long? UntilMs { get; init; }

    /// <summary>
    /// Gets a value indicating whether the network is reliable outside the planned faults. A reliable network does not
    /// drop, duplicate or delay messages.
    /// </summary>
    public bool IsNetworkReliable { get; init; }

    public Scenario Of(Scenario scenario) => scenario with
    {
        SafetyUs = Math.Min(scenario.SafetyUs, UntilUs),
        Network = IsNetworkReliable ? new NetworkFaultProfile() : scenario.Network,
    };

    public IReadOnlyList<PlannedFault> Of(IReadOnlyList<PlannedFault> plan) =>
        [.. plan.Where(fault => fault.AtUs < UntilUs && (Faults is null || Faults.Contains(fault.Number)))];

    public bool KeepsClient(int number) => Clients is null || Clients.Contains(number);

    private long UntilUs => (UntilMs * 1_000) ?? long.MaxValue;

    /// <summary>Formats this reduction as command-line arguments.</summary>
    public string ToArguments() => string.Concat(
        Faults is null ? "" : $" --faults {List(Faults)}",
        Clients is null ? "" : $" --clients {List(Clients)}",
        UntilMs is { } untilMs ? $" --until {untilMs.ToString(CultureInfo.InvariantCulture)}" : "",
        IsNetworkReliable ? " --calm" : "");

    private static string List(IReadOnlyList<int> numbers) => numbers.Count == 0 ? "none" : string.Join(',', numbers);
}
