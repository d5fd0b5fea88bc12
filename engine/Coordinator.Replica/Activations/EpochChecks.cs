namespace Coordinator.Replica;

/// <summary>
/// Looks, on the primary, whether this activation still owns its row (rule 6): for reads, once in a while, and when somebody speaks
/// to a later activation. Invariant: one read is on its way at a time.
/// </summary>
internal sealed class EpochChecks(ReplicaContext replica, ReadRounds rounds)
{
    private readonly EpochGate _gate = new();
    private readonly List<GatedItem> _confirmed = [];
    private bool _isDue;

    /// <summary>The latest activation of this very peer that another has heard; and as known when the read began.</summary>
    private long _successorEpoch;
    private long _successorAsked;

    /// <summary>When the read or write began that last confirmed the epoch.</summary>
    public long ConfirmedUs => _gate.ConfirmedUs;

    /// <summary>Nothing waits for the epoch, and none is being read.</summary>
    public bool IsIdle => _gate.IsEmpty && !_gate.ReadInFlight && !_isDue;

    public bool HasHeardOfSuccessor => _successorEpoch > replica.Stored.Epoch;

    /// <summary>The latest activation that the last read was to find.</summary>
    public long ExpectedEpoch => Math.Max(replica.Stored.Epoch, _successorAsked);

    /// <summary>This replica has been activated again.</summary>
    public void Reset()
    {
        _gate.Reset(replica.NowUs);
        _isDue = false;
    }

    /// <summary>Asleep it asked nobody; it may have been fenced off long ago.</summary>
    public void Resume()
    {
        _gate.Resume(replica.NowUs);
        _isDue = true;
    }

    /// <summary>The answer is sent when the epoch is confirmed.</summary>
    public void HoldBack(Envelope answer) => _gate.Add(new GatedItem(answer, null));

    /// <summary>The round counts as confirmed by this replica when the epoch is.</summary>
    public void HoldBack(ReadRound round) => _gate.Add(new GatedItem(null, round));

    /// <summary>
    /// Others speak to a later activation of this peer, so this one is fenced off, or its database went back in time: the
    /// row says which. What is meant for the other is not for this log.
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
