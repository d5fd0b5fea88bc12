using Coordinator.Simulation.Engine;

namespace Coordinator.Simulation.Network;

/// <summary>
/// A connection between a client and a silo. Data arrives once and in order, and nothing arrives after the first lost
/// byte. Either end can detect the failure late, and a proxy can deliver data after the client has closed the
/// connection.
/// </summary>
internal sealed class SimulatedStream(
    SimulatedNetwork network, EventQueue events, Prng random, int client, int silo, Action clientClosed, Action siloClosed)
{
    private long _lastToSiloUs;
    private long _lastToClientUs;

    /// <summary>
    /// The frames to the silo that a proxy is delaying, or <see langword="null"/> if the connection is not delayed.
    /// </summary>
    private List<Action>? _delayed;

    public bool IsBroken { get; private set; }

    public void ToSilo(Action deliver)
    {
        if (_delayed is not null && !IsBroken)
            _delayed.Add(deliver);
        else
            Carry(client, silo, ref _lastToSiloUs, deliver);
    }

    /// <summary>
    /// Delays everything that the client sends from now on, closes the client's end, and delivers the data later.
    /// </summary>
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

    /// <summary>
    /// Breaks the connection. Each end either receives a reset shortly afterward or detects the failure only when its
    /// pings time out.
    /// </summary>
    public void Break()
    {
        if (IsBroken)
            return;
        IsBroken = true;
        events.After(random.Chance(0.8) ? random.Between(500, 50_000) : random.Between(5_000, 20_000) * 1_000, clientClosed);
        if (_delayed is null)
            events.After(random.Chance(0.8) ? random.Between(500, 50_000) : random.Between(1_000, 10_000) * 1_000, siloClosed);
    }

    /// <summary>Fails the connection attempt, which the client detects immediately.</summary>
    public void Reject()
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
