using Coordinator.Contracts;

namespace Coordinator.Grains;

/// <summary>What a host tells the <see cref="LeaderBalancer"/> about the silos.</summary>
/// <param name="Interval">Between two checks.</param>
/// <param name="AvailableSilos">Silos that could lead a group now, this one included.</param>
/// <param name="SiloOf">The silo on which a member of a group runs; null: not known.</param>
internal sealed record LeaderBalancerContext(
    string Id, TimeSpan Interval, Func<IEnumerable<string>> AvailableSilos, Func<HostedGroup, MemberFact, string?> SiloOf);
