using Coordinator.Raft;
using Coordinator.Replica.Storage;

namespace Coordinator.Replica;

/// <summary>
/// Detects storage that was rolled back (rule 4). Each replica records the progress of the other peers' storage, and
/// verifies its own storage before it participates.
/// </summary>
/// <remarks>
/// A new activation does not vote or acknowledge until the comparison is complete and its epoch is in the durability
/// marker. It responds to queries about other peers' storage at any time, so that peers that start together do not wait
/// for each other.
/// </remarks>
internal sealed class StorageHistoryCheck(ReplicaContext replica, HeardPeers peers, Envelopes envelopes, EpochChecks epochs)
{
    private const int HeldMax = 64;

    private readonly WitnessRecord _record = new();

    /// <summary>
    /// Messages received before the replica participates. They are buffered so that an election that starts in the
    /// meantime is not missed.
    /// </summary>
    private List<Envelope> _held = [];
    private StorageComparison? _comparison;

    /// <summary>The reason why the storage is outdated, held until it is reported to the host.</summary>
    private string? _alarm;

    /// <summary>Whether the storage was found to have been rolled back.</summary>
    public bool IsOutdated { get; private set; }

    /// <summary>The progress of the other peers' storage that this replica has seen.</summary>
    public Sightings Sightings { get; } = new();

    /// <summary>
    /// Whether all sightings of other peers are persisted and all of this peer's promises are in the durability marker.
    /// </summary>
    public bool IsIdle => Sightings.UnstoredSinceUs is null && !epochs.HasHeardOfSuccessor && !_record.IsOnWay
        && (_comparison is null || _record.Recorded == Mark());

    /// <summary>
    /// Whether this replica can report on other peers' storage. A stopped replica leaves that to its successor, and a
    /// replica with damaged rows has lost its sightings.
    /// </summary>
    public bool IsWitness => replica.Service != ServiceState.Stopped && replica.Stored.Damage is null;

    public void Begin(StorageEvidence evidence)
    {
        _record.Load(evidence.File?.Mark ?? default);
        _comparison = new StorageComparison(replica.Key.Peer, replica.Stored, evidence, replica.Options, replica.NowUs);
    }

    /// <summary>Advances the comparison. Called once per turn until the replica participates.</summary>
    /// <returns>
    /// A description of what the replica is waiting for, or <see langword="null"/> if the comparison is complete and
    /// the durability marker is being updated.
    /// </returns>
    public string? Compare()
    {
        ConfState members = replica.State.Membership.ConfState;
        _comparison!.Learn(replica.State.AppliedIndex, members.Voters, members.VotersOutgoing);
        foreach (PeerId peer in _comparison.ToAsk(replica.NowUs))
            Ask(peer);
        epochs.AskForSuccessor();
        epochs.BeginRead();
        // If a later activation was reported, read the row first. Either this activation is fenced off or the row is
        // outdated.
        if (epochs.HasHeardOfSuccessor || !_comparison.IsOver(replica.NowUs))
        {
            return _comparison.Missing.Count == 0
                ? "The peer is waiting to be contacted by the group, because it does not yet know which peers can verify its storage."
                : $"The peer is waiting for other peers to verify its storage: {string.Join(", ", _comparison.Missing.Select(peer => $"peer {peer}"))}.";
        }
        Record(Mark());
        return null;
    }

    /// <summary>Records that the storage was rolled back.</summary>
    public void WentBack(string why)
    {
        _record.Judge(why);
        _alarm = why;
        IsOutdated = true;
    }

    /// <summary>Records that a mark is now persisted in the durability marker.</summary>
    public void Recorded(StorageMark mark) => _record.Arrived(mark);

    /// <summary>
    /// Updates the durability marker in the background, once per activation and at the configured interval while the
    /// peer makes promises.
    /// </summary>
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

    /// <summary>Removes and returns the messages that arrived during the storage comparison.</summary>
    public List<Envelope> TakeHeld()
    {
        List<Envelope> held = _held;
        _held = [];
        return held;
    }

    /// <summary>Records the progress of the sender's storage, and handles messages that concern only storage.</summary>
    /// <param name="verdict">
    /// A description of the local rollback that the message reveals, or <see langword="null"/> if there is none.
    /// </param>
    /// <returns>Whether the message needs no further processing now.</returns>
    public bool Takes(Envelope envelope, Admission admission, out string? verdict)
    {
        verdict = null;
        MessageType type = envelope.Message.Type;
        bool isOfStorage = type is MessageType.StorageQuestion or MessageType.StorageAnswer;
        // Ignore senders that are not members of the group or whose storage ID does not match.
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
