using Coordinator.Contracts;
using Coordinator.Replica;
using Google.Protobuf;

namespace Coordinator.Testing.Silos;

/// <summary>A command that is submitted to a replica, together with the callback that receives its response.</summary>
internal sealed class CommandCall(Command command, Action<CommandAnswer> answered) : CommandTicket(command, command.ToByteArray())
{
    public void Answer(CommandAnswer answer) => answered(answer);
}

internal sealed class QueryCall(Query query, Action<QueryAnswer> answered) : QueryTicket(query)
{
    public void Answer(QueryAnswer answer) => answered(answer);
}

internal sealed class KeepAliveCall(long sessionId, Identity identity, Action<KeepAliveAnswer> answered)
    : KeepAliveTicket(sessionId, identity)
{
    public void Answer(KeepAliveAnswer answer) => answered(answer);
}

internal sealed class WatchCall(Watch watch, Action<WatchPage> answered) : WatchTicket(watch)
{
    public void Answer(WatchPage page) => answered(page);
}
