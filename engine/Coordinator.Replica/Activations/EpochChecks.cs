namespace Coordinator.Replica;

/// <summary>
/// Verifies on the primary database that this activation still owns its row (rule 6). The check runs for reads,
/// periodically, and when another peer addresses a later activation. At most one check is in flight.
/// </summary>
internal sealed class EpochChecks(ReplicaContext replica, ReadRounds rounds)
{
    private readonly EpochGate _gate = new();
    private readonly List<GatedItem> _confirmed = [];
    private bool _isDue;

    /// <summary>
    /// The latest epoch of this peer that another peer has seen. The next field holds its value when the read began.
    /// </summary>
    private long _successorEpoch;
    private long _successorAsked;

    /// <summary>The start time of the read or write that last confirmed the epoch.</summary>
    public long ConfirmedUs => _gate.ConfirmedUs;

    /// <summary>Whether nothing is waiting for an epoch check, and no check is due or in flight.</summary>
    public bool IsIdle => _gate.IsEmpty && !_gate.ReadInFlight && !_isDue;

    public bool HasHeardOfSuccessor => _successorEpoch > replica.Stored.Epoch;

    /// <summary>The highest epoch that the last read was expected to find.</summary>
    public long ExpectedEpoch => Math.Max(replica.Stored.Epoch, _successorAsked);

    /// <summary>Resets the checks after this replica was reactivated.</summary>
    public void Reset()
    {
        _gate.Reset(replica.NowUs);
        _isDue = false;
    }

    /// <summary>
    /// Schedules a check after a quiesced period, during which the activation may have been fenced off unnoticed.
    /// </summary>
    public void Resume()
    {
        _gate.Resume(replica.NowUs);
        _isDue = true;
    }

    /// <summary>Defers a response until the epoch is confirmed.</summary>
    public void HoldBack(Envelope answer) => _gate.Add(new GatedItem(answer, null));

    /// <summary>Defers this replica's own confirmation of a read round until the epoch is confirmed.</summary>
    public void HoldBack(ReadRound round) => _gate.Add(new GatedItem(null, round));

    /// <summary>
    /// Records that another peer addressed a later activation of this peer. Either this activation is fenced off or its
    /// database was rolled back, and the row shows which. Messages for the later activation must not reach this log.
    /// </summary>
    public void HeardOfSuccessor(long epoch)
    {
        _isDue |= epoch > _successorEpoch;
        _successorEpoch = Math.Max(_successorEpoch, epoch);
    }

    public void AskForSuccessor() => _isDue |= HasHeardOfSuccessor;

    public void Tick() => _isDue |= replica.NowUs - _gate.ConfirmedUs >= replica.Options.ElectionTimeoutUs / 2;

    public void BeginRead()
    {
        if ((!_isDue && _gate.IsEmpty) || _gate.ReadInFlight)
            return;
        _gate.ReadBegins(replica.NowUs);
        _isDue = false;
        _successorAsked = _successorEpoch;
        replica.Effects.ReadEpoch = replica.Stored.Epoch;
    }

    public void ReadConfirmed()
    {
        _gate.ReadConfirmed(_confirmed);
        Release();
    }

    public void ReadFailed() => _gate.ReadFailed();

    public void WriteBegins() => _gate.WriteBegins(replica.NowUs);

    public void WriteConfirmed()
    {
        _gate.WriteConfirmed(_confirmed);
        Release();
    }

    private void Release()
    {
        foreach (GatedItem item in _confirmed)
        {
            if (item.Answer is { } envelope)
                replica.Effects.Send.Add(envelope);
            else
                rounds.EpochConfirmed(item.Round!);
        }
        _confirmed.Clear();
    }
}
