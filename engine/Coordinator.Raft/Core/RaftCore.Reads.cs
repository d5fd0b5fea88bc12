namespace Coordinator.Raft.Core;

/// <summary>Linearizable reads that do not write to the log (Raft §8; thesis §6.4).</summary>
/// <remarks>
/// A leader serves no read until it has committed an entry of its own term. Until then, its commit index can be behind
/// results that clients have already received.
/// </remarks>
internal sealed partial class RaftCore
{
    private readonly ReadIndexQueue _reads = new();
    private readonly List<Message> _readsBeforeFirstCommit = [];

    /// <summary>The results of this peer's own read requests that the caller has not taken yet.</summary>
    public List<ReadState> ReadStates { get; private set; } = [];

    public List<ReadState> TakeReadStates()
    {
        List<ReadState> taken = ReadStates;
        ReadStates = [];
        return taken;
    }

    private void HandleReadIndex(Message request)
    {
        if (CommittedInCurrentTerm)
        {
            ServeRead(request);
        }
        else
        {
            _readsBeforeFirstCommit.Add(request);
        }
    }

    private void ServeRead(Message request)
    {
        bool decidesAlone = _tracker.IsSingleton && _tracker.Configuration.Voters.Contains(Id);
        if (decidesAlone || _options.ReadOnlyOption == ReadOnlyOption.LeaseBased)
        {
            CompleteRead(request, Log.Committed);
            return;
        }

        _reads.Add(request, Log.Committed);
        _reads.AcknowledgeAll(Id);
        BroadcastHeartbeat();
        CompleteConfirmedReads();
    }

    private void CompleteConfirmedReads()
    {
        foreach ((Message request, long index) in _reads.TakeConfirmed(_tracker.Configuration.Voters))
        {
            CompleteRead(request, index);
        }
    }

    private void ServeReadsAfterFirstCommit()
    {
        if (_readsBeforeFirstCommit.Count == 0 || !CommittedInCurrentTerm)
        {
            return;
        }

        Message[] requests = [.. _readsBeforeFirstCommit];
        _readsBeforeFirstCommit.Clear();
        foreach (Message request in requests)
        {
            ServeRead(request);
        }
    }

    private void CompleteRead(Message request, long index)
    {
        if (request.From.IsNone || request.From == Id)
        {
            ReadStates.Add(new ReadState(index, request.Context));
            return;
        }

        Send(new Message
        {
            Type = MessageType.ReadIndexResp,
            To = request.From,
            From = Id,
            Term = Term,
            Index = index,
            Context = request.Context,
        });
    }
}
