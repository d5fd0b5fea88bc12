using Coordinator.Replica.Storage;
using Coordinator.Simulation.Storage;

namespace Coordinator.Simulation.Invariants;

/// <summary>
/// Checks that an activation commits no write after a newer activation has taken over. Also checks that no write is
/// committed twice or out of order (safety rule 3).
/// </summary>
internal sealed class OldActivationsCannotWrite : Invariant
{
    private readonly Dictionary<PeerKey, long> _epochs = [];
    private readonly Dictionary<PeerKey, long> _writes = [];

    protected override string Name => "epoch fence";

    public override void RowActivated(PeerKey key, long epoch) =>
        _epochs[key] = Math.Max(epoch, _epochs.GetValueOrDefault(key));

    public override void OnWriteCommitted(SimulatedPeerRow before, PeerWrite write)
    {
        long newest = _epochs.GetValueOrDefault(write.Key);
        Require(write.Epoch == newest,
            () => $"write {write.WriteSeq} of peer {write.Key} from activation {write.Epoch} was committed after activation {newest}");
        long last = _writes.GetValueOrDefault(write.Key);
        Require(write.WriteSeq == last + 1 || last == 0, () => $"write {write.WriteSeq} of peer {write.Key} was committed after write {last}");
        _writes[write.Key] = write.WriteSeq;
    }
}
