using Coordinator.Contracts;
using Coordinator.Replica;
using Coordinator.Simulation.Cluster;

namespace Coordinator.Simulation.Clients;

/// <summary>A command at a replica, with the callback for its response.</summary>
internal sealed class ClientCommandTicket(
    Command command, ReadOnlyMemory<byte> payload, Action<PeerProcess, CommandAnswer> responded)
    : CommandTicket(command, payload)
{
    public void Response(PeerProcess process, CommandAnswer response) => responded(process, response);
}

/// <summary>A read at a replica, with the callback for its response.</summary>
internal sealed class ClientQueryTicket(Query query, Action<PeerProcess, QueryAnswer> responded) : QueryTicket(query)
{
    public void Response(PeerProcess process, QueryAnswer response) => responded(process, response);
}

/// <summary>A pending watch request at a replica, with the callback that receives its batch of events.</summary>
internal sealed class ClientWatchTicket(Watch watch, Action<PeerProcess, WatchPage> responded) : WatchTicket(watch)
{
    public void Response(PeerProcess process, WatchPage page) => responded(process, page);
}

/// <summary>A keep-alive at a replica, with the callback for its response.</summary>
internal sealed class ClientKeepAliveTicket(long sessionId, Identity? identity, Action<PeerProcess, KeepAliveAnswer> responded)
    : KeepAliveTicket(sessionId, identity)
{
    public void Response(PeerProcess process, KeepAliveAnswer response) => responded(process, response);
}
