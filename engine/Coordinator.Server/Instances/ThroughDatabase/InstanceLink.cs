using System.Net;
using System.Net.WebSockets;
using Coordinator.Contracts;
using Coordinator.Silo.Links;
using Google.Protobuf;

namespace Coordinator.InApplication;

/// <summary>
/// A link as between silos, over a conversation through the database: requests, answers and what the keeper tells of its peers. There is no handshake:
/// who may write the table belongs to the cluster. Messages are sealed all the same, which shows one that is missing.
/// </summary>
internal sealed class InstanceLink
{
    /// <summary>Rarer than between silos, as each costs the database two messages.</summary>
    private static readonly TimeSpan PingInterval = TimeSpan.FromSeconds(2);

    /// <summary>So short that another keeper answers before the locks of those who waited for this one are over.</summary>
    private static readonly TimeSpan DeadAfter = TimeSpan.FromSeconds(4);

    private readonly MessageSocket _socket;
    private readonly LinkConnection _connection;
    private readonly Lock _telling = new();

    /// <param name="other">The other instance's name.</param>
    /// <param name="begins">This instance has begun the conversation, and looks whether the other one lives.</param>
    public InstanceLink(MessageSocket socket, string other, bool begins, LinkContext context)
    {
        _socket = socket;
        Other = other;
        LinkProofs seals = new(socket.Conversation.ToByteArray(), [], []);
        _connection = new LinkConnection(
            new HandshakeResult(socket, other, ByteString.Empty, LinkPurpose.OpenLink, seals, begins), context, new LinkCounters());
    }

    public string Other { get; }

    /// <summary>The other end has said that it goes, or goes on without this instance.</summary>
    public bool WasClosed => _socket.State == WebSocketState.CloseReceived;

    public static LinkContext Context(LinkHandlers handlers, ILogger log) => new(
        new LinkOptions
        {
            ClusterName = "",
            SiloId = "",
            Secret = default,
            Listen = new IPEndPoint(IPAddress.None, 0),
            Peers = [],
            PingInterval = PingInterval,
            DeadAfter = DeadAfter,
        },
        handlers, TimeProvider.System, log);

    /// <summary>Ends with the link. Open requests end then: they may have been executed.</summary>
    public async Task RunAsync()
    {
        await _connection.RunAsync();
        await _connection.FinishAsync();
    }

    public void Tell(SiloFacts facts)
    {
        lock (_telling)
            _connection.Tell(facts);
    }

    public async Task<ForwardedAnswer> AskAsync(ForwardedRequest request, CancellationToken abandoned)
    {
        await foreach (ForwardedAnswer answer in _connection.Forwards.AskAsync(request, abandoned))
            return answer;
        return ForwardedAnswers.Failed(ErrorCode.OutcomeUnknown, $"{Other} ended without an answer.");
    }

    /// <summary>Sends what waits first, if it goes quickly.</summary>
    public void Close() => _connection.Close();

    public void Abort() => _connection.Abort("Another instance is asked.");
}
