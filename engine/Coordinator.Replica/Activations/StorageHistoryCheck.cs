using Coordinator.Raft;
using Coordinator.Replica.Storage;

namespace Coordinator.Replica;

/// <summary>
/// Storage that went back in time (rule 4): each replica is a witness of the others', and compares its own before it takes
/// part. Invariant: a new activation votes for nobody and acknowledges nothing before the comparison is over and its epoch
/// is in the file beside the silo; what it is asked of others' storage it answers at any time, so that peers that start
/// together don't wait for each other.
/// </summary>
internal sealed class StorageHistoryCheck(ReplicaContext replica, HeardPeers peers, Envelopes envelopes, EpochChecks epochs)
{
    private const int HeldMax = 64;

    private readonly WitnessRecord _record = new();

    /// <summary>What came before it took part: an election that others begin meanwhile is not to be lost.</summary>
    private List<Envelope> _held = [];
    private StorageComparison? _comparison;

    /// <summary>Why the storage is an old one, until the host has been told.</summary>
    private string? _alarm;

    /// <summary>The storage was found to be older than it once was.</summary>
    public bool IsOutdated { get; private set; }

    /// <summary>What this replica has seen of the others' storage.</summary>
    public Sightings Sightings { get; } = new();

    /// <summary>What it has seen of others is stored, what it has promised is in the file beside the silo.</summary>
    public bool IsIdle => Sightings.UnstoredSinceUs is null && !epochs.HasHeardOfSuccessor && !_record.IsOnWay
        && (_comparison is null || _record.Recorded == Mark());

    /// <summary>A stopped replica is another's to speak for, and one whose rows are damaged has lost what it has seen.</summary>
    public bool IsWitness => replica.Service != ServiceState.Stopped && replica.Stored.Damage is null;

    public void Begin(StorageEvidence evidence)
    {
        _record.Load(evidence.File?.Mark ?? default);
        _comparison = new StorageComparison(replica.Key.Peer, replica.Stored, evidence, replica.Options, replica.NowUs);
    }

    /// <summary>Once a turn, until the replica takes part.</summary>
    /// <returns>What it waits for; null: the comparison is over, and the file beside the silo is being told.</returns>
    public string? Compare()
    {
        ConfState members = replica.State.Membership.ConfState;
        _comparison!.Learn(replica.State.AppliedIndex, members.Voters, members.VotersOutgoing);
        foreach (PeerId peer in _comparison.ToAsk(replica.NowUs))
            Ask(peer);
        epochs.AskForSuccessor();
        epochs.BeginRead();
        // Whoever has heard of a later activation has it looked up first: either this one is fenced off, or the row is old.
        if (epochs.HasHeardOfSuccessor || !_comparison.IsOver(replica.NowUs))
        {
            return _comparison.Missing.Count == 0
                ? "It waits for the group to speak to it: it has yet to learn who has seen its storage."
                : $"It waits for what others have seen of its storage: {string.Join(", ", _comparison.Missing.Select(peer => $"peer {peer}"))}.";
        }
        Record(Mark());
        return null;
    }

    /// <summary>The storage is older than it once was.</summary>
    public void WentBack(string why)
    {
        _record.Judge(why);
        _alarm = why;
        IsOutdated = true;
    }

    /// <summary>The file beside the silo has it on disk.</summary>
    public void Recorded(StorageMark mark) => _record.Arrived(mark);

    /// <summary>In the background: with each activation, and as often as the option says while promises are made.</summary>
    public void Record()
    {
        replica.Effects.WentBack = _alarm;
        _alarm = null;
        if (_comparison is null)
            return;
        if (_record.HasVerdict)
            Record(_record.Recorded with { StorageId = replica.Stored.StorageId });
        StorageMark mark = Mark();
        if (replica.Service == ServiceState.Running && _record.IsDue(mark, replica.Options.WitnessIntervalUs, replica.NowUs))
            Record(mark);
    }

    /// <summary>What came while the storage was compared.</summary>
    public List<Envelope> TakeHeld()
    {
        List<Envelope> held = _held;
        _held = [];
        return held;
    }

    /// <summary>Hears how far the sender's storage has come, and takes what is about storage alone.</summary>
    /// <param name="verdict">What the message says against the own storage; null: nothing.</param>
    /// <returns>There is nothing more to do about it now.</returns>
    public bool Takes(Envelope envelope, Admission admission, out string? verdict)
    {
        verdict = null;
        MessageType type = envelope.Message.Type;
        bool isOfStorage = type is MessageType.StorageQuestion or MessageType.StorageAnswer;
        // Nobody's word counts who is not, or not with that storage, in the group.
        if (!IsWitness || admission == Admission.Foreign)
            return isOfStorage;
        if (type == MessageType.StorageQuestion)
            Answer(envelope);
        else
            Sightings.Saw(envelope.From, new StorageMark(envelope.StorageId, envelope.Epoch, envelope.PromisedWriteSeq), replica.NowUs);
        if (_comparison is null || replica.Service is not (ServiceState.Running or ServiceState.Comparing))
            return isOfStorage;
        if (type == MessageType.StorageAnswer && envelope.ReceiverEpoch == replica.Stored.Epoch)
            verdict = VerdictOf(envelope.From, envelope.StorageAnswer!);
        else if (_comparison.Heard(envelope.From, replica.NowUs))
            Ask(envelope.From);
        if (replica.Service != ServiceState.Comparing || isOfStorage)
            return isOfStorage;
        if (envelope.ReceiverEpoch > replica.Stored.Epoch)
            epochs.HeardOfSuccessor(envelope.ReceiverEpoch);
        else if (_held.Count < HeldMax && type != MessageType.Snap)
            _held.Add(envelope);
        return true;
    }

    private StorageMark Mark() => new(replica.Stored.StorageId, replica.Stored.Epoch, replica.Writes.PromisedWriteSeq);

    private void Record(StorageMark mark)
    {
        if (_record.TrySend(mark, replica.Stored.Moment, replica.NowUs) is { } witness)
            replica.Effects.RecordWitness = witness;
    }

    private string? VerdictOf(PeerId from, StorageAnswer answer)
    {
        if (answer.Epoch <= replica.Stored.Epoch)
            return _comparison!.Answered(from, answer, replica.Writes.PromisedWriteSeq);
        epochs.HeardOfSuccessor(answer.Epoch);
        return null;
    }

    private void Ask(PeerId peer) => replica.Effects.Send.Add(envelopes.Of(MessageType.StorageQuestion, peer));

    private void Answer(Envelope question)
    {
        StorageMark seen = Sightings.Of(question.From, question.StorageId);
        ConfState members = replica.State.Membership.ConfState;
        replica.Effects.Send.Add(envelopes.Of(MessageType.StorageAnswer, question.From) with
        {
            ReceiverEpoch = question.Epoch,
            StorageAnswer = new StorageAnswer(
                Math.Max(seen.Epoch, peers.EpochOf(question.From)), seen.WriteSeq, replica.State.AppliedIndex,
                members.Voters, members.VotersOutgoing),
        });
    }
}
