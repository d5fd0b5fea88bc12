using Coordinator.GrainApi;
using Microsoft.Extensions.Hosting;
using Orleans;

namespace OrleansShop;

/// <summary>Raises the price by one and sells an item in a loop. A lease makes several cashiers take turns.</summary>
internal sealed class Cashier(IGrainFactory grains) : BackgroundService
{
    private static readonly TimeSpan Delay = TimeSpan.FromMilliseconds(500);

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        ILeaseGrain shift = grains.GetGrain<ILeaseGrain>("shop/shift");
        IConfigurationGrain setting = grains.GetGrain<IConfigurationGrain>("app/Price");
        ITillGrain till = grains.GetGrain<ITillGrain>("main");
        for (int price = 1; ; price++)
        {
            LeaseGrant? turn = null;
            await UntilAsync(async () => (turn = await shift.TryAcquireAsync(ttl: TimeSpan.FromMinutes(1), stoppingToken)) is not null);

            await UntilAsync(async () => await setting.PutAsync($"{price}", cancellationToken: stoppingToken) is not null);
            await UntilAsync(async () => await till.GetPriceAsync() == price);

            Guid sale = Guid.NewGuid();
            await UntilAsync(async () =>
            {
                Till sold = await till.SellAsync(sale, price);
                await shift.ReleaseAsync(turn!, CancellationToken.None);
                Console.WriteLine($"Sold at {price} for a total of {sold.Total} with token {sold.Drawer.FencingToken}");
                return true;
            });
            await Task.Delay(Delay, stoppingToken);
        }

        // A call to the till fails if its silo does. Coordinator's methods fail only after a long outage.
        async Task UntilAsync(Func<Task<bool>> succeeds)
        {
            while (true)
            {
                try
                {
                    if (await succeeds())
                        return;
                }
                catch (Exception e) when (!stoppingToken.IsCancellationRequested)
                {
                    Console.WriteLine($"Retrying: {e.Message}");
                }
                await Task.Delay(Delay, stoppingToken);
            }
        }
    }
}
