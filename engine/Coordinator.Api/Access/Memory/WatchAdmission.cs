using Coordinator.Contracts;
using Coordinator.Peers.Memory;
using Coordinator.Replica.Memory;
using Coordinator.Silo.Http;

namespace Coordinator.Api.Access.Memory;

/// <summary>Limits the open watches by their memory, and by the CPU time of their progress notifications.</summary>
internal sealed class WatchAdmission(HttpInterfaceOptions options)
{
    private int _open;

    /// <summary>Returns why a watch is rejected, or null if the caller must call <see cref="Leave"/> later.</summary>
    public string? TryEnter(Watch watch, Caller caller, out MemoryCharge charge)
    {
        // A holder learns of a request to release its lock from the watch on its session.
        bool isPreferred = watch.Session is not null || caller.Identity.Operator;
        if (!options.Memory.TryCharge(MemoryCosts.OfWatch(watch), isPreferred ? MemoryPriority.Connection : MemoryPriority.Session, out charge))
            return options.Memory.DescribeFull("watch");

        int limit = options.MaxWatches + (caller.Identity.Operator ? Limits.WatchesPerConnectionMax : 0);
        if (Interlocked.Increment(ref _open) <= limit || watch.Session is not null)
            return null;

        Leave(charge);
        return $"This process has reached its limit of {options.MaxWatches} watches. Watch a prefix instead of many keys, or add processors.";
    }

    public void Leave(MemoryCharge charge)
    {
        charge.Dispose();
        Interlocked.Decrement(ref _open);
    }
}
