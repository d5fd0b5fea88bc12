using Coordinator.Raft.Log;

namespace Coordinator.Raft;

/// <summary>
/// The part of the node that passes pending work (writes, messages and entries to apply) to the caller, and records
/// when that work is complete.
/// </summary>
public sealed partial class RawNode
{
    // The messages to process when the caller calls Advance. Used only with synchronous writes.
    private readonly List<Message> _onAdvance = [];
    private SoftState _lastSoftState;
    private HardState _lastHardState;

    /// <summary>Whether there is pending work for the caller.</summary>
    public bool HasReady =>
        _core.SoftState != _lastSoftState
        || _core.HardState != _lastHardState
        || _core.Log.Unstable.SnapshotToWrite is not null
        || !_core.Outbox.IsEmpty
        || _core.Log.Unstable.HasEntriesToWrite
        || _core.Log.HasEntriesToApply
        || _core.ReadStates.Count > 0;

    /// <summary>
    /// Returns all pending work. With synchronous writes, the caller must then call <see cref="Advance"/>.
    /// </summary>
    public Ready Ready()
    {
        Invariant.Require(_onAdvance.Count == 0, $"{Id}: Ready was called again before Advance");
        EntrySlice entries = _core.Log.Unstable.EntriesToWrite();
        EntrySlice committed = _core.Log.EntriesToApply();
        Snapshot? snapshot = _core.Log.Unstable.SnapshotToWrite;
        HardState hardState = _core.HardState;
        bool hardStateChanged = hardState != _lastHardState;
        Ready ready = new()
        {
            SoftState = _core.SoftState == _lastSoftState ? null : _core.SoftState,
            HardState = hardStateChanged ? hardState : default,
            ReadStates = _core.TakeReadStates(),
            Entries = entries,
            Snapshot = snapshot,
            CommittedEntries = committed,
            Messages = TakeMessages(entries, committed, snapshot, hardStateChanged ? hardState : default),
            // If only the commit index changed, the write does not have to be flushed to disk, because the peer can
            // learn that index again after a restart.
            MustSync = !entries.IsEmpty
                || hardState.Term != _lastHardState.Term
                || hardState.Vote != _lastHardState.Vote,
        };
        _lastSoftState = _core.SoftState;
        _lastHardState = hardState;
        _core.Log.Unstable.AcceptInProgress();
        _core.Log.AcceptApplying(committed);
        return ready;
    }

    /// <summary>
    /// Reports that all work in the last <see cref="Ready"/> is complete. Do not call this with asynchronous writes,
    /// where storage responses report completion.
    /// </summary>
    public void Advance()
    {
        Invariant.Require(!_async, $"{Id} uses asynchronous writes, so storage responses replace Advance");
        foreach (Message message in _onAdvance)
        {
            _core.Step(message);
        }

        _onAdvance.Clear();
    }

    private List<Message> TakeMessages(
        EntrySlice entries, EntrySlice committed, Snapshot? snapshot, HardState hardState)
    {
        List<Message> messages = _core.Outbox.TakeNow();
        List<Message> afterAppend = _core.Outbox.TakeAfterAppend();
        bool writes = !entries.IsEmpty || !hardState.IsEmpty || snapshot is not null || afterAppend.Count > 0;
        if (_async)
        {
            if (writes)
            {
                AddWritten(afterAppend, snapshot);
                messages.Add(StorageAppend(entries, snapshot, hardState, afterAppend));
            }

            if (!committed.IsEmpty)
            {
                messages.Add(StorageApply(committed));
            }

            return messages;
        }

        // With synchronous writes, the caller sends messages only after the write is durable, so messages that depend
        // on the write can be returned now. Messages from this peer to itself are processed in Advance.
        foreach (Message message in afterAppend)
        {
            (message.To == Id ? _onAdvance : messages).Add(message);
        }

        AddWritten(_onAdvance, snapshot);
        if (!committed.IsEmpty)
        {
            _onAdvance.Add(Applied(committed));
        }

        return messages;
    }

    /// <summary>
    /// Adds the storage response that is delivered after the write. The response notifies Raft that all entries passed
    /// to storage so far are durable.
    /// </summary>
    /// <remarks>
    /// The response identifies the end of the whole log even if this write has no entries, because an earlier response
    /// may have been dropped after a term change. The response also carries the current term, so that Raft can ignore
    /// the response if the term has changed. In a later term, different entries for the same indexes may be on their
    /// way to storage. Raft must keep those entries in memory until their own write completes.
    /// </remarks>
    private void AddWritten(List<Message> responses, Snapshot? snapshot)
    {
        if (!_core.Log.Unstable.HasEntries && snapshot is null)
        {
            return;
        }

        LogPosition last = _core.Log.Unstable.HasEntries ? _core.Log.Last : default;
        responses.Add(new Message
        {
            Type = MessageType.StorageAppendResp,
            To = Id,
            From = PeerId.LocalAppendThread,
            Term = Term,
            Index = last.Index,
            LogTerm = last.Term,
            Snapshot = snapshot,
        });
    }

    private Message StorageAppend(
        EntrySlice entries, Snapshot? snapshot, HardState hardState, List<Message> responses) => new()
        {
            Type = MessageType.StorageAppend,
            To = PeerId.LocalAppendThread,
            From = Id,
            Entries = entries,
            Term = hardState.Term,
            Vote = hardState.Vote,
            Commit = hardState.Commit,
            Snapshot = snapshot,
            Responses = responses,
        };

    private Message StorageApply(EntrySlice committed) => new()
    {
        Type = MessageType.StorageApply,
        To = PeerId.LocalApplyThread,
        From = Id,
        Entries = committed,
        Responses = [Applied(committed)],
    };

    /// <summary>
    /// Creates the response that notifies Raft that committed entries were applied. The response has no term, because
    /// committed entries are valid in every term.
    /// </summary>
    private Message Applied(EntrySlice committed) => new()
    {
        Type = MessageType.StorageApplyResp,
        To = Id,
        From = PeerId.LocalApplyThread,
        Entries = committed,
    };
}
