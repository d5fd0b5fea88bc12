using System.Text.Json.Serialization;
using Coordinator.Contracts;

namespace Coordinator.Server.Http;

/// <summary>
/// Formats an election's leader as server-sent events: the current leader, then each change. An event's id is the log
/// index that it reflects, so a client that reconnects with it never sees an older state.
/// </summary>
internal sealed class LeaderEventFormatter(string name, int groups) : IWatchEventFormatter
{
    public bool IsMidEvent => false;

    public static Watch ReadWatch(HttpContext context, RequestFields fields, string name) => new()
    {
        Election = new ObserveElection { Name = name },
        SeenIndex = Math.Max(
            HttpQueries.SeenIndex(context, fields), EventStreams.LastEventId(context, fields) ?? 0),
    };

    public IEnumerable<ReadOnlyMemory<byte>> Format(WatchPage page)
    {
        ServerSentEventBuffer text = new();
        if (page.Election is { } leader)
            Format(leader, page.Position, text);
        else
            text.AddComment();
        return [text.TakePiece()];
    }

    private void Format(ElectionState leader, Position position, ServerSentEventBuffer text) => text.AddEvent(
        "leader", position.Index, ResponseJson.Default.LeaderEventJson,
        new(name, leader.Token == 0 ? null : new(new SessionIdFormat(groups, position.Group).Format(leader.SessionId), leader.Token, leader.Value)));
}

internal sealed record LeaderEventJson(string Name, [property: JsonIgnore(Condition = JsonIgnoreCondition.Never)] LeaderJson? Leader);

internal sealed record LeaderJson(string SessionId, long Token, string Value);
