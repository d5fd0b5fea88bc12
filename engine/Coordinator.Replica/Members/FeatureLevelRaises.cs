using Coordinator.Contracts;
using Coordinator.Raft;
using Coordinator.Replica.State;

namespace Coordinator.Replica;

/// <summary>
/// Confirmed upgrades, at the group's leader. Only an operator's word raises the level: until then every silo may go back to the program
/// before. Whoever can't apply the level would stop, so each member is asked first (rule 25).
/// </summary>
internal sealed class FeatureLevelRaises(ReplicaContext replica, HeardPeers peers, CommandAnswers answers)
{
    private readonly List<CommandTicket> _tickets = [];

    public bool IsEmpty => _tickets.Count == 0;

    public void Add(CommandTicket ticket) => _tickets.Add(ticket);

    public void Propose()
    {
        // Who has just begun to lead hears all within a heartbeat or two.
        if (_tickets.Count == 0
            || (MemberWhere(peer => !peers.AnswersNow(peer)) is not null && replica.NowUs < AskedUs(_tickets[0]) + replica.Options.ElectionTimeoutUs))
        {
            return;
        }
        foreach (CommandTicket ticket in _tickets)
        {
            int level = ticket.Command.RaiseFeatureLevel.Level;
            if (level <= replica.State.FeatureLevel)
                answers.Complete(ticket, new CommandResult());
            else if (IsMembershipChanging())
                answers.Complete(ticket, new CommandResult { Error = ErrorCode.PeerChangeInProgress }, ErrorText.Of(ErrorCode.PeerChangeInProgress));
            else if (RefusalOf(level) is { } why)
                answers.Complete(ticket, new CommandResult { Error = ErrorCode.MemberNotUpgraded }, why);
            else
                answers.Proposed(ticket, replica.Raft.Propose(ticket.Payload));
        }
        _tickets.Clear();
    }

    public void Refuse(ErrorCode code)
    {
        foreach (CommandTicket ticket in _tickets)
            answers.Refuse(ticket, code);
        _tickets.Clear();
    }

    /// <summary>The highest level that every member supports; 0: one of them has not been heard.</summary>
    public int LevelOfAll()
    {
        int level = replica.Options.SupportedLevel;
        foreach (PeerId peer in Members())
            level = Math.Min(level, peers.ReportOf(peer)?.SupportedLevel ?? 0);
        return level;
    }

    private long AskedUs(CommandTicket ticket) => ticket.DeadlineUs - replica.Options.CommandTimeoutUs;

    private string? RefusalOf(int level)
    {
        // Whoever is down may come back with another program than it had.
        if (MemberWhere(peer => !peers.AnswersNow(peer) || peers.ReportOf(peer) is null) is { } silent)
            return $"{NameOf(silent)} does not answer: nobody knows what its program supports.";
        return MemberWhere(peer => peers.ReportOf(peer)!.SupportedLevel < level) is { } behind
            ? $"{NameOf(behind)} supports feature level {peers.ReportOf(behind)!.SupportedLevel}, not {level}: upgrade it first."
            : null;
    }

    private string NameOf(PeerId peer) =>
        replica.State.Membership.Find(peer)?.Silo is { Length: > 0 } silo ? $"Peer {peer} ({silo})" : $"Peer {peer}";

    /// <summary>If so, whoever joins has not been asked what it supports.</summary>
    private bool IsMembershipChanging() => replica.UnappliedEntries().Any(entry => entry.Type != EntryType.Normal);

    /// <summary>Null: none is so.</summary>
    private PeerId? MemberWhere(Func<PeerId, bool> isSo)
    {
        foreach (PeerId peer in Members())
        {
            if (isSo(peer))
                return peer;
        }
        return null;
    }

    /// <summary>Learners and both halves of a joint configuration included.</summary>
    private IEnumerable<PeerId> Members() => Memberships.Lists(replica.State.Membership.ConfState).SelectMany(list => list);
}
