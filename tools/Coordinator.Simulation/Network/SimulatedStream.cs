using Coordinator.Simulation.Engine;

namespace Coordinator.Simulation.Network;

/// <summary>
/// A connection between a client and a silo. Invariant: what arrives arrives once and in order; after the first byte that
/// is lost nothing more arrives. Either end may learn of that late. A proxy can deliver bytes after the client has closed it.
/// </summary>
internal sealed class SimulatedStream(
    SimulatedNetwork network, EventQueue events, Prng random, int client, int silo, Action clientClosed, Action siloClosed)
{
    private long _lastToSiloUs;
    private long _lastToClientUs;

    /// <summary>The frames that a proxy holds back on their way to the silo, or null if it holds none back.</summary>
    private List<Action>? _delayed;

    public bool IsBroken { get; private set; }

    public void ToSilo(Action deliver)
    {
        if (_delayed is not null && !IsBroken)
            _delayed.Add(deliver);
        else
            Carry(client, silo, ref _lastToSiloUs, deliver);
    }

    /// <summary>Holds back what the client sends from now on, closes the client's end, and delivers the bytes later.</summary>
    public void DelayAndClose(long closeAfterUs, long deliverAfterUs)
    {
        if (IsBroken || _delayed is not null)
            return;
        List<Action> delayed = _delayed = [];
        events.After(closeAfterUs, Break);
        events.After(closeAfterUs + deliverAfterUs, () =>
        {
            delayed.ForEach(deliver => deliver());
            events.After(random.Between(500, 500_000), siloClosed);
        });
    }

    public void ToClient(Action deliver) => Carry(silo, client, ref _lastToClientUs, deliver);

    /// <summary>A reset that the other end hears of after a moment; or a silence, where the way there is gone as well, until the
    /// socket misses the answer to its pings.</summary>
    public void Break()
    {
        if (IsBroken)
            return;
        IsBroken = true;
        events.After(random.Chance(0.8) ? random.Between(500, 50_000) : random.Between(5_000, 20_000) * 1_000, clientClosed);
        if (_delayed is null)
            events.After(random.Chance(0.8) ? random.Between(500, 50_000) : random.Between(1_000, 10_000) * 1_000, siloClosed);
    }

    /// <summary>Nobody takes it: the client hears so at once.</summary>
    public void Refuse()
    {
        IsBroken = true;
        events.After(random.Between(100, 5_000), clientClosed);
    }

    private void Carry(int from, int to, ref long lastUs, Action deliver)
    {
        if (IsBroken)
            return;
        network.SendInOrder(from, to, ref lastUs, () =>
        {
            if (!IsBroken)
                deliver();
        }, Break);
    }
}
