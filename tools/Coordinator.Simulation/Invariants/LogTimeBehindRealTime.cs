using Coordinator.Raft;
using Coordinator.Replica;
using Coordinator.Simulation.Cluster;
using Coordinator.Simulation.Engine;

namespace Coordinator.Simulation.Invariants;

/// <summary>
/// Checks that log time never runs ahead of real time (safety rules 10 and 11). The difference between the timestamps
/// of two entries must not exceed the real time between their proposals, adjusted for clock drift.
/// </summary>
internal sealed class LogTimeBehindRealTime(Scenario scenario, EventQueue events) : Invariant
{
    private readonly Dictionary<(long Index, Term Term), long> _proposed = [];
    private readonly Dictionary<(SimulatedPeerProcess Process, Term Term), long> _last = [];
    private long _stampUs;
    private long _stampedAtUs;

    protected override string Name => "log time never ahead of real time";

    public override void AfterTurn(SimulatedPeerProcess process, ReplicaEffects effects)
    {
        if (!process.IsLeader)
            return;
        RawNode raft = process.Machine!.Raft;
        if (_last.TryGetValue((process, raft.Term), out long last))
        {
            for (long index = last + 1; index <= raft.LastIndex; index++)
                _proposed[(index, raft.Term)] = events.NowUs;
        }
        _last[(process, raft.Term)] = raft.LastIndex;
    }

    public override void Committed(SimulatedPeerProcess process, CommittedEntry entry)
    {
        Entry raw = entry.Entry;
        if (raw.Stamp == 0 || !_proposed.Remove((raw.Index, raw.Term), out long atUs))
            return;
        if (_stampedAtUs != 0)
        {
            double mostUs = _stampUs + ((atUs - _stampedAtUs) * (1 + scenario.MaxDrift)) + 2;
            Require(raw.Stamp <= mostUs,
                () => $"entry {raw.Index} has the timestamp {raw.Stamp}, but the timestamp {_stampUs} was proposed only {atUs - _stampedAtUs} µs earlier");
        }
        (_stampUs, _stampedAtUs) = (raw.Stamp, atUs);
    }
}
