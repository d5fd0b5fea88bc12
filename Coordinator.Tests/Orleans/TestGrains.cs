using Coordinator.Client;
using Coordinator.Client.Orleans;
using Orleans;
using Orleans.Runtime;
using Orleans.Runtime.Placement;

namespace Coordinator.Tests.Orleans;

/// <summary>An application grain that uses Coordinator in its methods.</summary>
public interface IOrderGrain : IGrainWithStringKey
{
    // The timeout is long because the call might have to wait while other grains hold the lock.
    [ResponseTimeout("00:01:00")]
    Task<long> AddUnderLockAsync(string key);

    [ResponseTimeout("00:01:00")]
    Task<bool> TryLeaseAsync(string name);

    [ResponseTimeout("00:01:00")]
    Task<string?> CampaignAsync(string election, string value);
}

public sealed class OrderGrain : Grain, IOrderGrain
{
    private LeaseHandle? _lease;

    private CoordinatorClient Coordinator => GrainFactory.GetCoordinator();

    public async Task<long> AddUnderLockAsync(string key)
    {
        await using LockHandle held = await Coordinator.Locks.AcquireAsync($"{key}/lock", TimeSpan.FromSeconds(20));
        long value = long.Parse(
            (await Coordinator.Configuration.GetAsync(key))?.GetString() ?? "0", System.Globalization.CultureInfo.InvariantCulture) + 1;
        await Coordinator.Configuration.PutAsync(key, $"{value}");
        return value;
    }

    public async Task<bool> TryLeaseAsync(string name)
    {
        _lease = await Coordinator.Leases.TryAcquireAsync(name, this.GetPrimaryKeyString(), TimeSpan.FromSeconds(30));
        return _lease is not null;
    }

    public async Task<string?> CampaignAsync(string election, string value)
    {
        await using LeadershipHandle leads = await Coordinator.Elections.CampaignAsync(election, value);
        return (await Coordinator.Elections.GetLeaderAsync(election))?.Value;
    }
}

/// <summary>A grain that must be the only writer of its state.</summary>
public interface IAccountGrain : IGrainWithStringKey
{
    // The timeout is long because the grain first acquires a lock, which its previous activation might still hold.
    [ResponseTimeout("00:01:00")]
    Task<(long Token, long Balance)> DepositAsync(long amount);

    /// <summary>
    /// Rereads the stored state, forces the release of the grain's own lock, and then deposits before the grain has
    /// learned that the lock is lost.
    /// </summary>
    [ResponseTimeout("00:01:00")]
    Task DepositLateAsync(long amount);

    [ResponseTimeout("00:01:00")]
    Task<(long Token, long Balance)> GetAsync();

    [ResponseTimeout("00:01:00")]
    Task LeaveAsync();

    [ResponseTimeout("00:01:00")]
    Task MoveAsync(SiloAddress to);

    [ResponseTimeout("00:01:00")]
    Task<SiloAddress> WhereAsync();
}

public sealed class AccountGrain(
    [PersistentState("account")] IPersistentState<FencedState<long>> account) : FencedGrain, IAccountGrain
{
    public async Task<(long Token, long Balance)> DepositAsync(long amount)
    {
        Task written = WriteAsync(account, account.State.Value + amount);
        // Read the balance before the write completes, as an interleaved call on a reentrant grain would.
        long balance = account.State.Value;
        await written;
        return (FencingToken, balance);
    }

    public async Task DepositLateAsync(long amount)
    {
        await account.ReadStateAsync();
        await GrainFactory.GetCoordinator().Locks.ForceReleaseAsync(FenceName, "a test");
        await DepositAsync(amount);
    }

    public Task<(long Token, long Balance)> GetAsync() => Task.FromResult((account.State.Token, account.State.Value));

    public Task LeaveAsync()
    {
        DeactivateOnIdle();
        return Task.CompletedTask;
    }

    public Task MoveAsync(SiloAddress to)
    {
        RequestContext.Set(IPlacementDirector.PlacementHintKey, to);
        MigrateOnIdle();
        return Task.CompletedTask;
    }

    public Task<SiloAddress> WhereAsync() => Task.FromResult(GrainContext.Address.SiloAddress!);
}

/// <summary>
/// A variant of <see cref="IAccountGrain"/> whose implementation stores its state through the
/// <c>Grain&lt;TState&gt;</c> base class instead of an injected <c>IPersistentState</c>.
/// </summary>
public interface IPurseGrain : IAccountGrain;

public sealed class PurseGrain : FencedGrain<long>, IPurseGrain
{
    public async Task<(long Token, long Balance)> DepositAsync(long amount)
    {
        Task written = WriteAsync(State.Value + amount);
        // Read the balance before the write completes, as an interleaved call on a reentrant grain would.
        long balance = State.Value;
        await written;
        return (FencingToken, balance);
    }

    public async Task DepositLateAsync(long amount)
    {
        await ReadStateAsync();
        await GrainFactory.GetCoordinator().Locks.ForceReleaseAsync(FenceName, "a test");
        await DepositAsync(amount);
    }

    public Task<(long Token, long Balance)> GetAsync() => Task.FromResult((State.Token, State.Value));

    public Task LeaveAsync()
    {
        DeactivateOnIdle();
        return Task.CompletedTask;
    }

    public Task MoveAsync(SiloAddress to)
    {
        RequestContext.Set(IPlacementDirector.PlacementHintKey, to);
        MigrateOnIdle();
        return Task.CompletedTask;
    }

    public Task<SiloAddress> WhereAsync() => Task.FromResult(GrainContext.Address.SiloAddress!);
}
