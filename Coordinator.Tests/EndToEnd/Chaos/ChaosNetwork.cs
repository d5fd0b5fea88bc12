using Coordinator.Tests.Links;

namespace Coordinator.Tests.EndToEnd.Chaos;

/// <summary>
/// Routes each connection between the servers of a running cluster through a relay, so that a server can be partitioned
/// in one or both directions.
/// </summary>
internal sealed class ChaosNetwork : IAsyncDisposable
{
    private readonly Dictionary<(int Dialer, int Listener), LinkRelay> _relays = [];

    public ChaosNetwork()
    {
        foreach (int dialer in RunningCluster.All)
        {
            foreach (int listener in RunningCluster.All.Where(other => other != dialer))
                _relays[(dialer, listener)] = new LinkRelay(keepsWhatIsSaid: false);
        }
    }

    public Uri LinkOf(int dialer, int listener) => _relays[(dialer, listener)].Address;

    public void Connect(RunningCluster cluster)
    {
        foreach (((int _, int listener), LinkRelay relay) in _relays)
            relay.Target = cluster.LinkListener(listener);
    }

    /// <summary>Drops the outbound traffic of a server, its inbound traffic or both.</summary>
    /// <param name="silo">The server to partition.</param>
    public void CutOff(int silo, bool outbound, bool inbound)
    {
        foreach (((int dialer, int listener), LinkRelay relay) in _relays)
        {
            if (dialer == silo)
                relay.StopResponding(fromDialer: outbound, fromListener: inbound);
            else if (listener == silo)
                relay.StopResponding(fromDialer: inbound, fromListener: outbound);
        }
    }

    public void Heal()
    {
        foreach (LinkRelay relay in _relays.Values)
            relay.Speak();
    }

    public async ValueTask DisposeAsync()
    {
        foreach (LinkRelay relay in _relays.Values)
            await relay.DisposeAsync();
    }
}
