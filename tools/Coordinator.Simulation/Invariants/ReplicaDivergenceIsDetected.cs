using Coordinator.Contracts;
using Coordinator.Raft;
using Coordinator.Replica;
using Coordinator.Replica.State;
using Coordinator.Simulation.Cluster;

namespace Coordinator.Simulation.Invariants;

/// <summary>
/// Checks that diverging replicas are detected (safety rule 9). Replicas with intact storage must have the same state
/// hash at each <c>CheckState</c> entry. The leader must declare that hash to be the correct one. A replica with a
/// different hash must be quarantined when it applies the leader's declaration.
/// </summary>
internal sealed class ReplicaDivergenceIsDetected : Invariant
{
    private readonly Dictionary<long, ulong> _hashes = [];
    private readonly Dictionary<SimulatedPeerProcess, (long Applied, long Index, ulong Hash)> _altered = [];
    private readonly HashSet<SimulatedPeerProcess> _mustGo = [];

    protected override string Name => "divergence is detected";

    public override void Applied(SimulatedPeerProcess process, CommittedEntry known, in Entry entry, in ApplyResult result, ulong hash)
    {
        CheckState? check = known.Result.Error == ErrorCode.Ok ? known.Command?.CheckState : null;
        if (process.Owner.IsAltered)
            Follow(process, known.Entry.Index, check);
        else if (check is not null)
            Agree(process, known.Entry.Index, check);
    }

    public override void AfterTurn(SimulatedPeerProcess process, ReplicaEffects effects) => Require(
        !_mustGo.Contains(process) || process.Machine!.Service == ServiceState.Quarantined,
        () => $"peer {process.Peer} applied the proof that its state differs from the majority's, but is not quarantined");

    private void Agree(SimulatedPeerProcess process, long index, CheckState check)
    {
        ulong contents = process.Machine!.State.ContentsHash();
        Require(
            _hashes.TryAdd(index, contents) || _hashes[index] == contents,
            () => $"peer {process.Peer} has different contents at {index}");
        Require(
            check.VerifiedIndex == 0 || (_hashes.TryGetValue(check.VerifiedIndex, out ulong right) && right == check.VerifiedHash),
            () => $"entry {index} verifies a wrong hash for the state at {check.VerifiedIndex}");
    }

    private void Follow(SimulatedPeerProcess process, long index, CheckState? check)
    {
        // A gap in the applied indexes means that a snapshot replaced the state. The replica then discards its previous
        // state hash, so discard it here too.
        bool goesOn = _altered.TryGetValue(process, out (long Applied, long Index, ulong Hash) marker) && marker.Applied == index - 1;
        marker = goesOn ? marker with { Applied = index } : (index, 0, 0);
        if (check is not null)
        {
            if (check.VerifiedIndex != 0 && check.VerifiedIndex == marker.Index && check.VerifiedHash != marker.Hash)
                _mustGo.Add(process);
            marker = (index, index, process.Machine!.State.ContentsHash());
        }
        _altered[process] = marker;
    }
}
