using Coordinator.Client.Orleans;
using Coordinator.GrainApi;
using Microsoft.Extensions.Configuration;
using Orleans;

namespace OrleansShop;

internal interface ITillGrain : IGrainWithStringKey
{
    /// <summary>Returns the price, which is a live setting of the silo.</summary>
    Task<int> GetPriceAsync();

    /// <summary>Records a sale. Repeating the last sale has no effect.</summary>
    Task<Till> SellAsync(Guid sale, int price);
}

[GenerateSerializer]
internal sealed record Till(LockGrant Drawer, Guid LastSale, int Total);

/// <summary>A fenced grain that stores a lock grant, and keeps that lock when it moves to another silo.</summary>
internal sealed class TillGrain(IConfiguration settings) : FencedGrain<Till>, ITillGrain
{
    public Task<int> GetPriceAsync() => Task.FromResult(settings.GetValue<int>("Price"));

    public async Task<Till> SellAsync(Guid sale, int price)
    {
        ILockGrain drawer = GrainFactory.GetGrain<ILockGrain>("shop/drawer");
        LockGrant? grant = State.Value?.Drawer;
        if (grant is null || !await drawer.RenewAsync(grant, CancellationToken.None))
        {
            grant = await drawer.TryAcquireAsync(ttl: TimeSpan.FromMinutes(5))
                ?? throw new InvalidOperationException("Another process has locked the drawer.");
        }
        Till till = new(grant, sale, (State.Value?.Total ?? 0) + (State.Value?.LastSale == sale ? 0 : price));
        await WriteAsync(till);
        return till;
    }
}
