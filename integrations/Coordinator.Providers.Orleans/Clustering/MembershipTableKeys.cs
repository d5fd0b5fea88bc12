using Coordinator.Providers.Orleans.Keys;
using Orleans.Runtime;

namespace Coordinator.Providers.Orleans.Clustering;

/// <summary>The configuration keys under which one Orleans membership table is stored.</summary>
/// <param name="Table">The common prefix of the keys.</param>
internal sealed record MembershipTableKeys(string Table)
{
    public string Version => $"{Table}version";

    public string Rows => $"{Table}silos/";

    public string Heartbeats => $"{Table}alive/";

    public string Row(SiloAddress silo) => Rows + KeySegmentEncoder.Of(silo.ToParsableString());

    public string Heartbeat(SiloAddress silo) => Heartbeats + KeySegmentEncoder.Of(silo.ToParsableString());
}
