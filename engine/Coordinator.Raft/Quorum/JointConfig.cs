namespace Coordinator.Raft.Quorum;

/// <summary>
/// Two voter sets whose majorities must both agree (Raft §6). If no change is in progress, the outgoing set is empty
/// and the incoming set decides alone.
/// </summary>
public sealed record JointConfig(MajorityConfig Incoming, MajorityConfig Outgoing)
{
    public static JointConfig Empty { get; } = new(MajorityConfig.Empty, MajorityConfig.Empty);

    public bool IsJoint => !Outgoing.IsEmpty;

    public bool Contains(PeerId id) => Incoming.Contains(id) || Outgoing.Contains(id);

    /// <summary>Returns the distinct members of the incoming and outgoing voter sets, in ascending order.</summary>
    public MajorityConfig Ids() => IsJoint ? MajorityConfig.Create([.. Incoming, .. Outgoing]) : Incoming;

    /// <inheritdoc cref="MajorityConfig.CommittedIndex"/>
    public long CommittedIndex(Func<PeerId, long?> acknowledged) =>
        Math.Min(Incoming.CommittedIndex(acknowledged), Outgoing.CommittedIndex(acknowledged));

    /// <summary>
    /// Returns the result of an election. A candidate wins if it has a majority in both the incoming and the outgoing
    /// voter set. It loses if it can no longer reach a majority in one of them.
    /// </summary>
    public VoteResult VoteResult(Func<PeerId, bool?> vote)
    {
        VoteResult incoming = Incoming.VoteResult(vote);
        VoteResult outgoing = Outgoing.VoteResult(vote);
        return incoming == outgoing ? incoming
            : incoming == Quorum.VoteResult.Lost || outgoing == Quorum.VoteResult.Lost ? Quorum.VoteResult.Lost
            : Quorum.VoteResult.Pending;
    }

    public override string ToString() => IsJoint ? $"{Incoming}&&{Outgoing}" : Incoming.ToString();
}
