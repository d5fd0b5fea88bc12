using System.Threading.RateLimiting;
using Coordinator.Contracts;
using Coordinator.Silo.Telemetry;

namespace Coordinator.Silo.Access;

/// <summary>
/// How much one caller may ask of a silo, so that there is time for the others. Invariant: nobody loses what it holds by its quota:
/// what keeps a session or a lease, or gives something back, is not counted.
/// </summary>
internal sealed class RequestQuota : IDisposable
{
    private const int FillsPerSecond = 10;

    private readonly int _perSecond;
    private readonly PartitionedRateLimiter<Caller>? _limiter;

    /// <param name="perSecond">0: there is no quota.</param>
    public RequestQuota(int perSecond)
    {
        _perSecond = perSecond;
        if (perSecond > 0)
            _limiter = PartitionedRateLimiter.Create<Caller, string>(caller => RateLimitPartition.GetTokenBucketLimiter(KeyOf(caller), _ => BucketOf(perSecond)));
    }

    /// <returns>Null: go on.</returns>
    public (ErrorCode Code, string Message)? Take(Caller caller, Command.OperationOneofCase operation) => IsReturn(operation) ? null : Take(caller);

    /// <inheritdoc cref="Take(Caller, Command.OperationOneofCase)"/>
    public (ErrorCode Code, string Message)? Take(Caller caller)
    {
        if (_limiter is null || caller.Identity.Operator)
            return null;
        using RateLimitLease lease = _limiter.AttemptAcquire(caller);
        if (lease.IsAcquired)
            return null;
        RequestMetrics.RefusedByQuota("requests");
        return (ErrorCode.Overloaded, $"{NameOf(caller)} has used up its quota of {_perSecond} requests a second here; try again.");
    }

    public void Dispose() => _limiter?.Dispose();

    /// <summary>Whether it gives something back, ends a wait, or renews a lease.</summary>
    public static bool IsReturn(Command.OperationOneofCase operation) => operation
        is Command.OperationOneofCase.RenewLease or Command.OperationOneofCase.ReleaseLease or Command.OperationOneofCase.ReleaseLock
            or Command.OperationOneofCase.DowngradeLock or Command.OperationOneofCase.CancelWait or Command.OperationOneofCase.EndSession
            or Command.OperationOneofCase.HandOver;

    /// <summary>Nobody can call himself so that he uses up the quota of an address.</summary>
    private static string KeyOf(Caller caller) => caller.Identity.Name.Length > 0 ? $"={caller.Identity.Name}" : caller.Address;

    private static string NameOf(Caller caller) => caller.Identity.Name.Length > 0 ? caller.Identity.Name : $"The address {caller.Address}";

    /// <summary>Filled in small steps: whoever asks too much waits for a tenth of a second, not for a whole one.</summary>
    public static TokenBucketRateLimiterOptions BucketOf(int perSecond)
    {
        int tokens = Math.Max(1, perSecond / FillsPerSecond);
        return new TokenBucketRateLimiterOptions
        {
            TokenLimit = perSecond,
            TokensPerPeriod = tokens,
            ReplenishmentPeriod = TimeSpan.FromSeconds((double)tokens / perSecond),
            QueueLimit = 0,
        };
    }
}
