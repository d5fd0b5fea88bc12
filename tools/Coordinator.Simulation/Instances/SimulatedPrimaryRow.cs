namespace Coordinator.Simulation.Instances;

/// <summary>The primary's row, its heartbeat, and the database connections that listen for its changes.</summary>
/// <remarks>Invariant: each connection has a new address, and a closed connection never opens again.</remarks>
internal sealed class SimulatedPrimaryRow
{
    private readonly SortedDictionary<Guid, SimulatedInstance> _connections = [];
    private int _addresses;

    public Guid? Address { get; private set; }

    /// <summary>The number of times that an instance has written its address.</summary>
    public int Claims { get; private set; }

    public long HeartbeatUs { get; set; }

    public long DatabaseStartedAtUs { get; set; }

    /// <summary>Returns the instance at an address, or null if that connection is closed.</summary>
    public SimulatedInstance? Find(Guid? address) => address is { } known ? _connections.GetValueOrDefault(known) : null;

    public Guid Connect(SimulatedInstance instance)
    {
        Guid address = new(++_addresses, 0, 0, new byte[8]);
        _connections.Add(address, instance);
        return address;
    }

    public void Disconnect(Guid address) => _connections.Remove(address);

    public void DisconnectAll()
    {
        NotifyAll();
        _connections.Clear();
    }

    /// <summary>Writes the caller's address, unless the primary or its heartbeat has changed since the read.</summary>
    public bool TryClaim(Guid own, Guid? seen, long seenHeartbeatUs) =>
        Address == seen && (seen is null || HeartbeatUs == seenHeartbeatUs) && TryWrite(own, own);

    public void Leave(Guid own)
    {
        if (Address == own)
            TryWrite(own, null);
    }

    private bool TryWrite(Guid own, Guid? address)
    {
        if (Find(own) is null)
            return false;
        Address = address;
        Claims += address is null ? 0 : 1;
        NotifyAll();
        return true;
    }

    private void NotifyAll()
    {
        foreach (SimulatedInstance listener in _connections.Values)
            listener.ReadSoon();
    }
}
