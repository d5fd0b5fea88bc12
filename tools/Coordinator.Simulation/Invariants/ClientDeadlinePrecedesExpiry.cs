using Coordinator.Replica.State;
using Coordinator.Simulation.Clients;
using Coordinator.Simulation.Cluster;
using Coordinator.Simulation.Engine;

namespace Coordinator.Simulation.Invariants;

/// <summary>Checks that a client's own deadline has passed by the time its session expires (safety rule 13).</summary>
internal sealed class ClientDeadlinePrecedesExpiry(EventQueue events) : Invariant
{
    private readonly Dictionary<long, ClientSessionView> _sessions = [];
    private readonly List<ClientSessionView> _expired = [];

    protected override string Name => "the client's deadline comes first";

    public override void SessionCompleted(ClientSessionView session, long sentUs) =>
        _sessions[session.Id] = session;

    public override void Committed(SimulatedPeerProcess process, CommittedEntry entry)
    {
        foreach (EndedSession ended in entry.SessionsEnded)
        {
            if (ended.Reason != SessionEndReason.Expired || !_sessions.TryGetValue(ended.SessionId, out ClientSessionView? known))
                continue;
            RequireOver(known);
            _expired.Add(known);
        }
    }

    /// <summary>Checks that a client that wakes does not rely on a session that expired while it slept.</summary>
    public override void ClientWoke(SimulatedClient client)
    {
        foreach (ClientSessionView session in _expired)
        {
            if (session.Client == client)
                RequireOver(session);
        }
    }

    private void RequireOver(ClientSessionView session) => Require(
        !session.IsAlive(),
        () => $"session {session.Id} has expired by {events.NowUs} µs, but client {session.Client.Number} still considers it alive");
}
