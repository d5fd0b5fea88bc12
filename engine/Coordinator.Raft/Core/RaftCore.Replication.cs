using Coordinator.Raft.Log;
using Coordinator.Raft.Tracker;

namespace Coordinator.Raft.Core;

/// <summary>
/// The part of the Raft core in which a leader sends entries, snapshots and heartbeats, and commits entries (Raft §5.3,
/// §5.4.2, §7).
/// </summary>
internal sealed partial class RaftCore
{
    /// <summary>Commits the highest index that a quorum has stored, if that entry is from the current term.</summary>
    private bool TryCommit() => Log.TryCommit(new LogPosition(_tracker.Committed(), Term));

    private void BroadcastAppend()
    {
        for (int i = 0; i < _tracker.Peers.Count; i++)
        {
            if (_tracker.Peers.IdAt(i) != Id)
            {
                SendAppend(_tracker.Peers.IdAt(i), _tracker.Peers.At(i));
            }
        }
    }

    private void SendAppend(PeerId to, FollowerProgress progress) => TrySendAppend(to, progress, evenIfEmpty: true);

    /// <summary>
    /// Sends one append message with as many entries as fit, or a snapshot if the entries were compacted. An append
    /// message without entries still carries the commit index and probes the follower's position. Returns
    /// <see langword="false"/> if nothing was sent.
    /// </summary>
    private bool TrySendAppend(PeerId to, FollowerProgress progress, bool evenIfEmpty)
    {
        if (progress.IsPaused)
        {
            return false;
        }

        long previous = progress.Next - 1;
        if (!Log.TryGetTerm(previous, out Term previousTerm))
        {
            return TrySendSnapshot(to, progress);
        }

        EntrySlice entries = EntrySlice.Empty;
        bool mayCarryEntries = progress.State != ProgressState.Replicate || !progress.Inflights.IsFull;
        // If the limit of in-flight messages is reached, send an append message without entries. If all in-flight
        // messages were lost, the follower rejects that message, which resets the in-flight count and lets replication
        // recover.
        bool available = !mayCarryEntries
            || Log.TryGetEntries(progress.Next, _options.MaxMessageBytes, out entries);
        if (entries.IsEmpty && !evenIfEmpty)
        {
            return false;
        }

        if (!available)
        {
            return TrySendSnapshot(to, progress);
        }

        Send(new Message
        {
            Type = MessageType.App,
            To = to,
            From = Id,
            Term = Term,
            Index = previous,
            LogTerm = previousTerm,
            Entries = entries,
            Commit = Log.Committed,
        });
        progress.SentAppend(entries.Count, EntrySizeCalculator.Payload(entries.Span), Log.Committed);
        return true;
    }

    private bool TrySendSnapshot(PeerId to, FollowerProgress progress)
    {
        // A snapshot is large, so do not send it to a peer that is unresponsive or is not a member in that snapshot.
        if (!progress.RecentActive || Log.Snapshot() is not { } snapshot || !snapshot.ConfState.Contains(to))
        {
            return false;
        }

        _trace?.Invoke($"{Id} sends snapshot {snapshot.Term}/{snapshot.Index} to {to}");
        progress.BecomeSnapshot(snapshot.Index);
        Send(new Message { Type = MessageType.Snap, To = to, From = Id, Term = Term, Snapshot = snapshot });
        return true;
    }

    private void BroadcastHeartbeat()
    {
        ReadOnlyMemory<byte> context = _reads.HeartbeatContext();
        for (int i = 0; i < _tracker.Peers.Count; i++)
        {
            if (_tracker.Peers.IdAt(i) != Id)
            {
                SendHeartbeat(_tracker.Peers.IdAt(i), _tracker.Peers.At(i), context);
            }
        }
    }

    private void SendHeartbeat(PeerId to, FollowerProgress progress, ReadOnlyMemory<byte> context)
    {
        // Never send a commit index beyond the match index, because the follower may have different entries there.
        long commit = Math.Min(progress.Match, Log.Committed);
        Send(new Message
        {
            Type = MessageType.Heartbeat,
            To = to,
            From = Id,
            Term = Term,
            Commit = commit,
            Context = context,
        });
        progress.SentCommit(commit);
    }
}
