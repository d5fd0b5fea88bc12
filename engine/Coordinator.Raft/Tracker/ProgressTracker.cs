using Coordinator.Raft.Quorum;

namespace Coordinator.Raft.Tracker;

/// <summary>
/// Tracks the configuration, the progress of each peer and the votes of the current election. A peer has a progress
/// record if and only if it is in the configuration.
/// </summary>
internal sealed class ProgressTracker
{
    private readonly int _maxInflightMessages;
    private readonly long _maxInflightBytes;
    private readonly Func<PeerId, long?> _matchOf;
    private readonly Dictionary<PeerId, bool> _votes = [];

    public ProgressTracker(int maxInflightMessages, long maxInflightBytes)
    {
        _maxInflightMessages = maxInflightMessages;
        _maxInflightBytes = maxInflightBytes;
        // Cache the delegate, because it is invoked for every acknowledgment.
        _matchOf = id => Peers.Find(id)?.Match;
    }

    public Configuration Configuration { get; private set; } = Configuration.Empty;

    public FollowerProgressMap Peers { get; private set; } = new();

    /// <summary>Whether a single voter forms the quorum.</summary>
    public bool IsSingleton => Configuration.Voters.Incoming.Count == 1 && !Configuration.IsJoint;

    /// <summary>Returns the highest index that a quorum has stored.</summary>
    public long Committed() => Configuration.Voters.CommittedIndex(_matchOf);

    public FollowerProgress NewProgress(long match, long next) =>
        new(match, next, new InflightWindow(_maxInflightMessages, _maxInflightBytes));

    public void Switch(Configuration configuration, FollowerProgressMap peers)
    {
        Configuration = configuration;
        Peers = peers;
    }

    /// <summary>Resets the votes and the progress of all other peers for a new term.</summary>
    public void Reset(PeerId self, long lastIndex)
    {
        ResetVotes();
        for (int i = 0; i < Peers.Count; i++)
        {
            PeerId id = Peers.IdAt(i);
            FollowerProgress fresh = NewProgress(id == self ? lastIndex : 0, lastIndex + 1);
            fresh.IsLearner = Peers.At(i).IsLearner;
            Peers.Set(id, fresh);
        }
    }

    public void ResetVotes() => _votes.Clear();

    /// <summary>Records a vote. Only the first vote of each peer counts.</summary>
    public void RecordVote(PeerId id, bool granted) => _votes.TryAdd(id, granted);

    public VoteResult TallyVotes() =>
        Configuration.Voters.VoteResult(id => _votes.TryGetValue(id, out bool granted) ? granted : null);

    /// <summary>Returns whether a quorum has responded since the last check.</summary>
    public bool QuorumActive() =>
        Configuration.Voters.VoteResult(id => Peers.Find(id)?.RecentActive) == VoteResult.Won;
}
