using Coordinator.Providers.Orleans.Keys;
using Orleans.Runtime;

namespace Coordinator.Providers.Orleans.Clustering;

/// <summary>The configuration keys under which one Orleans membership table is stored.</summary>
/// <param name="Table">The common prefix of the keys.</param>
internal sealed record MemberKeys(string Table)
{
    public string Version => $"{Table}version";

    public string Rows => $"{Table}silos/";

    public string Signs => $"{Table}alive/";

    public string Row(SiloAddress silo) => Rows + KeySegment.Of(silo.ToParsableString());

    public string Sign(SiloAddress silo) => Signs + KeySegment.Of(silo.ToParsableString());
}
