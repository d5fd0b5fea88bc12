using Coordinator.Replica.State;
using Coordinator.Simulation.Clients;
using Coordinator.Simulation.Cluster;
using Coordinator.Simulation.Engine;

namespace Coordinator.Simulation.Invariants;

/// <summary>
/// Checks that a session does not expire early. A full TTL must pass in real time, counted from when the client sent
/// the last acknowledged keep-alive.
/// </summary>
internal sealed class NoEarlyExpiry(Scenario scenario, EventQueue events) : Invariant
{
    private readonly Dictionary<long, (long SentUs, long TtlUs)> _responded = [];

    protected override string Name => "no early expiry";

    public override void SessionCompleted(ClientSessionView session, long sentUs)
    {
        if (!_responded.TryGetValue(session.Id, out (long SentUs, long TtlUs) last) || last.SentUs < sentUs)
            _responded[session.Id] = (sentUs, session.TtlUs);
    }

    public override void Committed(SimulatedPeerProcess process, CommittedEntry entry)
    {
        foreach (EndedSession ended in entry.SessionsEnded)
        {
            if (ended.Reason != SessionEndReason.Expired || !_responded.TryGetValue(ended.SessionId, out (long SentUs, long TtlUs) last))
                continue;
            // Allow for a leader's clock running fast by the maximum drift.
            double least = last.TtlUs / (1 + scenario.MaxDrift);
            long passedUs = events.NowUs - last.SentUs;
            Require(passedUs + 1 >= least,
                () => $"session {ended.SessionId} expired at entry {entry.Index}, only {passedUs} µs after a keep-alive was sent; its TTL is {last.TtlUs} µs");
        }
    }
}
