using Coordinator.Contracts;
using Coordinator.Replica;
using Google.Protobuf;

namespace Coordinator.Testing.Silos;

/// <summary>A command that is submitted to a replica, together with the callback that receives its response.</summary>
internal sealed class CommandCall(Command command, Action<CommandAnswer> responded) : CommandTicket(command, command.ToByteArray())
{
    public void Response(CommandAnswer response) => responded(response);
}

internal sealed class QueryCall(Query query, Action<QueryAnswer> responded) : QueryTicket(query)
{
    public void Response(QueryAnswer response) => responded(response);
}

internal sealed class KeepAliveCall(long sessionId, Identity identity, Action<KeepAliveAnswer> responded)
    : KeepAliveTicket(sessionId, identity)
{
    public void Response(KeepAliveAnswer response) => responded(response);
}

internal sealed class WatchCall(Watch watch, Action<WatchPage> responded) : WatchTicket(watch)
{
    public void Response(WatchPage page) => responded(page);
}
