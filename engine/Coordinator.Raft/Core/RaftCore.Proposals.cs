using Coordinator.Raft.Log;

namespace Coordinator.Raft.Core;

/// <summary>
/// Proposal handling. A leader appends proposals to its log, and a follower can forward them (Raft §5.3, §8).
/// </summary>
internal sealed partial class RaftCore
{
    public long UncommittedRoom => _uncommitted.Room;

    public ProposalResult Propose(ReadOnlySpan<Proposal> proposals, long reserve = 0)
    {
        if (State != RaftState.Leader)
        {
            return Forward(new Message { Type = MessageType.Prop, From = Id, Entries = ToEntries(proposals) });
        }

        if (LeaderRejection() is { } rejection)
        {
            return rejection;
        }

        long bytes = 0;
        foreach (ref readonly Proposal proposal in proposals)
        {
            bytes += proposal.Data.Length;
        }

        if (!_uncommitted.TryAdd(bytes, reserve))
        {
            return ProposalResult.UncommittedLimit;
        }

        foreach (ref readonly Proposal proposal in proposals)
        {
            AppendOwn(EntryType.Normal, proposal.Data, proposal.Stamp);
        }

        AcknowledgeOwnAppend();
        BroadcastAppend();
        return ProposalResult.Appended;
    }

    public ProposalResult Propose(EntryType type, ReadOnlyMemory<byte> data) =>
        Propose(new Message
        {
            Type = MessageType.Prop,
            From = Id,
            Entries = [new Entry(Term.Zero, 0, type, data)],
        });

    private ProposalResult Propose(Message message) =>
        State == RaftState.Leader ? LeaderRejection() ?? Append(message.Entries) : Forward(message);

    private ProposalResult? LeaderRejection() =>
        !_tracker.Peers.Contains(Id) ? ProposalResult.NotInConfiguration
        : !LeadTransferee.IsNone ? ProposalResult.Transferring
        : null;

    private ProposalResult Forward(Message message)
    {
        if (Leader.IsNone)
        {
            return ProposalResult.NoLeader;
        }

        if (_options.DisableProposalForwarding)
        {
            return ProposalResult.ForwardingDisabled;
        }

        Send(message with { To = Leader });
        return ProposalResult.Forwarded;
    }

    private static EntrySlice ToEntries(ReadOnlySpan<Proposal> proposals)
    {
        Entry[] entries = new Entry[proposals.Length];
        for (int i = 0; i < entries.Length; i++)
        {
            entries[i] = new Entry(Term.Zero, 0, EntryType.Normal, proposals[i].Data, proposals[i].Stamp);
        }

        return new EntrySlice(entries, 0, entries.Length);
    }

    private ProposalResult Append(EntrySlice entries)
    {
        if (!_uncommitted.TryAdd(EntrySizeCalculator.Payload(entries.Span)))
        {
            return ProposalResult.UncommittedLimit;
        }

        foreach (ref readonly Entry entry in entries.Span)
        {
            if (entry.Type == EntryType.Normal || AdmitsConfChange(entry))
            {
                AppendOwn(entry.Type, entry.Data, entry.Stamp);
            }
            else
            {
                // Replace a rejected membership change with an empty entry, so that the other entries keep the indexes
                // that the caller expects.
                AppendOwn(EntryType.Normal, data: default, entry.Stamp);
            }
        }

        AcknowledgeOwnAppend();
        BroadcastAppend();
        return ProposalResult.Appended;
    }

    private void AppendOwn(EntryType type, ReadOnlyMemory<byte> data, long stamp) =>
        Log.AppendOwn(new Entry(Term, Log.LastIndex + 1, type, data, stamp));

    /// <summary>
    /// Queues the leader's acknowledgment to itself. It is delivered when the local write is durable, and only then
    /// does the leader count toward the quorum.
    /// </summary>
    private void AcknowledgeOwnAppend() => SendAppendResponse(Id, Log.LastIndex);
}
