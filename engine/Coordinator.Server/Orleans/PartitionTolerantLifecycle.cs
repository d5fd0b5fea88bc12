using Coordinator.Grains;
using Orleans;
using Orleans.Runtime;

namespace Coordinator.Server.Orleans;

/// <summary>
/// A silo lifecycle that skips Orleans' connectivity check if <see cref="JoinCheck"/> has found a silo unreachable.
/// Orleans requires a response from every active silo, so one cut link would prevent the start.
/// </summary>
internal sealed class PartitionTolerantLifecycle(SiloProbes probes, ILogger<SiloLifecycleSubject> logger) : SiloLifecycleSubject(logger)
{
    public override IDisposable Subscribe(string observerName, int stage, ILifecycleObserver observer) => base.Subscribe(
        observerName, stage, stage == ServiceLifecycleStage.ValidateInitialConnectivity ? new OptionalCheck(observer, probes) : observer);

    private sealed class OptionalCheck(ILifecycleObserver check, SiloProbes probes) : ILifecycleObserver
    {
        public Task OnStart(CancellationToken cancellationToken = default) => probes.IsAnyUnreachable ? Task.CompletedTask : check.OnStart(cancellationToken);

        public Task OnStop(CancellationToken cancellationToken = default) => check.OnStop(cancellationToken);
    }
}
