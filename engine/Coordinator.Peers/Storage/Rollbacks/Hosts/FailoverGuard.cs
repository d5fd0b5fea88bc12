using Coordinator.Replica.Failover;
using Coordinator.Replica.State;
using Coordinator.Replica.Storage;
using Microsoft.Extensions.Logging;

namespace Coordinator.Peers.Storage;

/// <summary>
/// Keeps one running peer from using a new timeline that the other hosts have not checked (safety rule 35). This type
/// is thread-safe.
/// </summary>
[RunsOnDedicatedThreads]
internal sealed class FailoverGuard(HostRegistry hosts, HostActivation activation, TimelineVerification initial, bool isLossless, ILogger log)
{
    private readonly Lock _gate = new();
    private volatile TimelineVerification _state = initial;

    /// <inheritdoc cref="TimelineVerification.Accepts" path="/summary"/>
    public bool Accepts(long serverStart) => _state.Accepts(serverStart, hosts.Latest);

    /// <inheritdoc cref="TimelineVerification.Covers"/>
    public bool Covers(DatabaseMoment moment) => _state.Covers(moment);

    /// <inheritdoc cref="HostRegistration.OnServing" path="/summary"/>
    public void OnServing(GracePeriod holds) => hosts.OnServing(activation, holds);

    /// <returns>Whether the peer must grant nothing until <see cref="VerifyAsync"/> has succeeded.</returns>
    public bool OnReactivated(LoadedPeer loaded)
    {
        lock (_gate)
        {
            _state = _state.AfterReactivation(loaded);
            return _state.IsPending;
        }
    }

    /// <summary>Waits for the verdict on the database's current timeline.</summary>
    /// <returns>Whether the peer can continue. Otherwise, its group must recover.</returns>
    public async Task<bool> VerifyAsync(CancellationToken cancellationToken)
    {
        TimelineVerdict verdict = await hosts.VerifyAsync(_state.Verified, isLossless, log, cancellationToken);
        if (verdict.Action != TimelineAction.Continue)
            return false;

        lock (_gate)
            _state = TimelineVerification.After(verdict);
        return true;
    }
}
