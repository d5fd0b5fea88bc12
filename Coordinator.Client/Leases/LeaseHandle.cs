using System.Runtime.CompilerServices;
using Coordinator.Client.Connection;
using Coordinator.Client.Machine;
using Coordinator.Client.Telemetry;
using Coordinator.Contracts;

namespace Coordinator.Client;

/// <summary>
/// A lease that was granted: exclusive, with a time to live of its own, in no session. It ends when it is released, or
/// when its time to live has passed since the last renewal.
/// </summary>
public class LeaseHandle : IAsyncDisposable, IDisposable
{
    private readonly ClientRuntime _runtime;
    private readonly Lease _lease;
    private readonly LossMonitor _monitor;
    private readonly ForgottenHandle? _forgotten;
    private readonly Lazy<Task> _release;
    private readonly long _heldSince = ClientMetrics.Now();

    internal LeaseHandle(ClientRuntime runtime, Lease lease)
    {
        _runtime = runtime;
        _lease = lease;
        _monitor = (LossMonitor)lease.Monitor!;
        // One that others renew needs no handle.
        _forgotten = lease.IsRenewed ? new ForgottenHandle(runtime.Loop, _monitor) : null;
        _release = new Lazy<Task>(BeginRelease);
    }

    protected LeaseHandle()
    {
        _runtime = null!;
        _lease = null!;
        _monitor = null!;
        _release = null!;
    }

    public virtual string Name => _lease.Name;

    /// <summary>Grows with each grant of the name; it is the lease's id, too.</summary>
    public virtual long FencingToken => _lease.Id;

    /// <inheritdoc cref="HoldingHandle.LostToken"/>
    public virtual CancellationToken LostToken => _monitor.CheckedLostToken();

    /// <summary>Until when it is certainly held if no further renewal is answered; in the past once it is lost.</summary>
    public virtual DateTimeOffset ValidUntil => _monitor.ValidUntil;

    /// <inheritdoc cref="HoldingHandle.IsHeld"/>
    public virtual bool IsHeld => _release is not { IsValueCreated: true } && !LostToken.IsCancellationRequested;

    /// <inheritdoc cref="HoldingHandle.ThrowIfLost"/>
    public virtual void ThrowIfLost()
    {
        if (!IsHeld)
            throw new OperationCanceledException($"\"{Name}\" is not held any more.", LostToken);
    }

    /// <inheritdoc cref="HoldingHandle.RunAsync"/>
    public virtual Task RunAsync(Func<CancellationToken, Task> work, CancellationToken cancellationToken = default) =>
        WorkWhileHeld.RunAsync(Name, work, () => IsHeld, LostToken, cancellationToken);

    /// <inheritdoc cref="ClientRuntime.Platform"/>
    internal IClientPlatform? Platform => _runtime?.Platform;

    /// <summary>Makes it live its whole time from now on. Not needed when the client renews it by itself.</summary>
    /// <exception cref="CoordinatorException"><see cref="ErrorCode.LeaseNotFound"/>: it is over.</exception>
    [AsyncMethodBuilder(typeof(CallerTask))]
    public virtual async Task RenewAsync(CancellationToken cancellationToken = default) => await _runtime
        .ExecuteAsync(new RenewLeaseOperation(_lease.Name, _lease.Id, _lease), cancellationToken).ConfigureAwait(false);

    /// <inheritdoc cref="HoldingHandle.ReleaseAsync"/>
    [AsyncMethodBuilder(typeof(CallerTask))]
    public virtual async Task ReleaseAsync(CancellationToken cancellationToken = default) =>
        await _release.Value.WaitAsync(cancellationToken).ConfigureAwait(false);

    /// <summary><see cref="ReleaseAsync"/>.</summary>
    public virtual ValueTask DisposeAsync()
    {
        GC.SuppressFinalize(this);
        return new ValueTask(ReleaseAsync());
    }

    /// <inheritdoc cref="CoordinatorClient.Dispose"/>
    public virtual void Dispose()
    {
        GC.SuppressFinalize(this);
        Blocking.Dispose(this);
    }

    private Task BeginRelease()
    {
        _forgotten?.Dispose();
        _monitor.Dispose();
        ClientMetrics.Released(HoldingKind.Lease, _heldSince);
        return _runtime.ReleaseAsync(_lease);
    }
}
