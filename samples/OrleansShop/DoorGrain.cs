using Coordinator.GrainApi;
using Orleans;
using Orleans.Concurrency;

namespace OrleansShop;

internal interface IDoorGrain : IGrainWithIntegerKey
{
    Task OpenAsync();
}

/// <summary>A grain in each silo that holds a lock, and releases it when the silo stops.</summary>
[StatelessWorker(1, removeIdleWorkers: false)]
[KeepAlive]
internal sealed class DoorGrain : Grain, IDoorGrain
{
    private static readonly TimeSpan Ttl = TimeSpan.FromMinutes(5);

    private LockGrant? _grant;

    private ILockGrain Lock => GrainFactory.GetGrain<ILockGrain>($"shop/doors/{this.GetPrimaryKeyLong()}");

    public async Task OpenAsync()
    {
        _grant = await Lock.TryAcquireAsync(Ttl);
        Console.WriteLine(_grant is null ? "The door is still locked by an earlier process" : "The door is open");
        if (_grant is { } grant)
            this.RegisterGrainTimer(token => Lock.RenewAsync(grant, token), Ttl / 3, Ttl / 3);
    }

    public override Task OnDeactivateAsync(DeactivationReason reason, CancellationToken cancellationToken) =>
        _grant is null ? Task.CompletedTask : Lock.ReleaseAsync(_grant, cancellationToken);
}
