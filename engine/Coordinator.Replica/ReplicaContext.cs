using Coordinator.Contracts;
using Coordinator.Raft;
using Coordinator.Replica.State;
using Coordinator.Replica.Storage;

namespace Coordinator.Replica;

/// <summary>
/// What all parts of a replica go by. Invariant: each value has one part that sets it, and the others read it: <see cref="ReplicaMachine"/>
/// the time and the activation, <see cref="EntryApplier"/> the state, <see cref="ReplicaService"/> the service. All add to the effects.
/// </summary>
internal sealed class ReplicaContext(ReplicaOptions options, PeerKey key, CoordinationState state, long nowUs)
{
    private Activation? _activation;

    public ReplicaOptions Options { get; } = options;

    public PeerKey Key { get; } = key;

    public ReplicaEffects Effects { get; } = new();

    /// <summary>As of the beginning of the turn.</summary>
    public long NowUs { get; set; } = nowUs;

    /// <summary>The silo's wall clock then.</summary>
    public long UnixMs { get; set; }

    public ServiceState Service { get; set; } = ServiceState.Running;

    /// <summary>As far as applied.</summary>
    public CoordinationState State { get; set; } = state;

    public Activation Activation
    {
        get => _activation!;
        set => _activation = value;
    }

    public LoadedPeer Stored => Activation.Stored;

    public RawNode Raft => Activation.Raft;

    public WritePipeline Writes => Activation.Writes;

    public bool IsLeader => Service == ServiceState.Running && Raft.IsLeader;

    public Position GetPosition() => new()
    {
        Group = Key.Group,
        Term = Raft.Term.Value,
        Index = State.AppliedIndex,
        Revision = State.Revision,
    };

    /// <summary>Of the own log, written or not, above what the state has applied.</summary>
    public IEnumerable<Entry> UnappliedEntries()
    {
        for (long index = State.AppliedIndex + 1; index <= Raft.LastIndex;)
        {
            EntrySlice entries = Raft.Entries(index, Raft.LastIndex + 1);
            for (int i = 0; i < entries.Count; i++)
                yield return entries[i];
            index += entries.Count;
        }
    }
}
