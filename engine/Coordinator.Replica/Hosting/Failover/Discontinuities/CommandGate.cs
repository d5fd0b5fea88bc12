using Coordinator.Raft;

namespace Coordinator.Replica.Failover;

/// <summary>Decides what a replica must delay after a discontinuity of its database (safety rule 35).</summary>
/// <remarks>Invariant: while the gate is closed, the replica proposes nothing that can end or grant anything.</remarks>
internal sealed class CommandGate(ReplicaContext replica)
{
    /// <summary>The status detail of a peer whose gate is closed.</summary>
    public const string ClosedDetail = "The database has failed over or restarted. Requests wait until no other instance can hold a lock that it lacks.";

    /// <summary>The term that the replica loaded from the unconfirmed run, or null.</summary>
    private Term? _loadedTerm;
    private long _opensAtUs;

    /// <summary>Whether the hosts have yet to confirm the database's run. Linearizable reads then wait too.</summary>
    public bool AwaitsHosts => _loadedTerm is not null;

    public bool IsClosed => AwaitsHosts || replica.NowUs < _opensAtUs;

    public void AwaitHosts() => _loadedTerm = replica.Raft.Term;

    public void OpenAfter(TimeSpan delay)
    {
        _loadedTerm = null;
        _opensAtUs = Math.Max(_opensAtUs, replica.NowUs + (long)delay.TotalMicroseconds);
    }

    /// <summary>
    /// Returns whether a message must be dropped. A leader that was elected on the former run might not have noticed
    /// the discontinuity, and this replica's acknowledgment could commit its grant.
    /// </summary>
    public bool Rejects(Message message) => message.Term <= _loadedTerm && message.Type is MessageType.App or MessageType.Snap or MessageType.Heartbeat;
}
