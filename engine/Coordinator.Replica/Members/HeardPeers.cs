using Coordinator.Raft;

namespace Coordinator.Replica;

/// <summary>
/// What this replica has heard of the others: which activation speaks, when it last did, and what it has reported of itself.
/// Invariant: a report is of the peer's latest activation.
/// </summary>
internal sealed class HeardPeers(ReplicaContext replica, StateChecks checks)
{
    private readonly ActivationLedger _activations = new();
    private readonly Dictionary<PeerId, long> _heardUs = [];
    private readonly Dictionary<PeerId, PeerReport> _reports = [];
    private readonly HashSet<PeerId> _unheardSinceElection = [];

    public long LeadersCommitIndex { get; private set; }

    public Admission Judge(Envelope envelope) => _activations.Judge(envelope, replica.State.Membership);

    /// <summary>0: none was heard.</summary>
    public long EpochOf(PeerId peer) => _activations.EpochOf(peer);

    /// <summary>A later activation of the peer speaks.</summary>
    public void BegunAnew(PeerId peer, long epoch)
    {
        _activations.Record(peer, epoch);
        _reports.Remove(peer);
    }

    public void Reported(Envelope envelope) => _reports[envelope.From] = envelope.Report;

    /// <summary>In the own term.</summary>
    public void Heard(Envelope envelope)
    {
        _heardUs[envelope.From] = replica.NowUs;
        _unheardSinceElection.Remove(envelope.From);
        if (envelope.From == replica.Raft.Leader)
            LeadersCommitIndex = envelope.CommitIndex;
    }

    /// <summary>This replica leads: each voter is taken for one that answers, until it has had the time to.</summary>
    public void Elected()
    {
        _unheardSinceElection.Clear();
        foreach (PeerId peer in replica.Raft.Configuration.Voters.Ids())
        {
            _heardUs[peer] = replica.NowUs;
            if (peer != replica.Key.Peer)
                _unheardSinceElection.Add(peer);
        }
    }

    /// <summary>This replica has been activated again.</summary>
    public void ForgetTimes() => _heardUs.Clear();

    /// <summary>Null: not in this activation.</summary>
    public long? HeardUs(PeerId peer) => _heardUs.TryGetValue(peer, out long heardUs) ? heardUs : null;

    public bool AnswersNow(PeerId peer) => peer == replica.Key.Peer
        || (HeardUs(peer) is { } heardUs && replica.NowUs - heardUs <= replica.Options.ElectionTimeoutUs);

    /// <summary>It answers now, and is not only taken for one that does by a leader that has just been elected.</summary>
    public bool IsKnownToAnswer(PeerId peer) => AnswersNow(peer) && !_unheardSinceElection.Contains(peer);

    /// <summary>The latest moment since which a quorum of voters has answered this replica in its term.</summary>
    public long QuorumHeardUs() => replica.Raft.Configuration.Voters.CommittedIndex(
        peer => peer == replica.Key.Peer ? replica.NowUs : _heardUs.TryGetValue(peer, out long heard) ? heard : long.MinValue / 2);

    /// <summary>Null: its present activation has not been heard.</summary>
    public PeerReport? ReportOf(PeerId peer) => peer == replica.Key.Peer ? checks.Report : _reports.GetValueOrDefault(peer);
}
