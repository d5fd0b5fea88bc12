using Coordinator.GrainApi;
using Microsoft.Extensions.Hosting;
using Orleans;

namespace OrleansShop;

/// <summary>Shoppers who queue for fitting rooms, and often cancel. A canceled request leaves no room locked.</summary>
internal sealed class Shoppers(IGrainFactory grains) : BackgroundService
{
    private const int Rooms = 4;
    private static readonly TimeSpan Ttl = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan LongestVisit = TimeSpan.FromSeconds(15);

    protected override Task ExecuteAsync(CancellationToken stoppingToken) => Task.WhenAll(Enumerable.Range(0, Rooms - 1).Select(async _ =>
    {
        while (!stoppingToken.IsCancellationRequested)
        {
            try
            {
                await VisitAsync(grains.GetGrain<ILockGrain>($"shop/rooms/{Random.Shared.Next(Rooms)}"), stoppingToken);
            }
            catch (Exception e) when (e is OperationCanceledException or CoordinatorGrainException)
            {
                Console.WriteLine($"A shopper left: {e.Message}");
            }
            await Task.Delay(Random.Shared.Next(1000), stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }));

    private static async Task VisitAsync(ILockGrain room, CancellationToken stoppingToken)
    {
        if (await room.DescribeAsync(stoppingToken) is { Holders: [var holder] } && holder.HeldFor > LongestVisit)
            Console.WriteLine($"A room is blocked by {holder.Label}");

        using CancellationTokenSource leaving = CancellationTokenSource.CreateLinkedTokenSource(stoppingToken);
        leaving.CancelAfter(1 << Random.Shared.Next(13));
        if (await room.TryAcquireAsync(Ttl, wait: Ttl, label: $"process {Environment.ProcessId}", leaving.Token) is not { } grant)
            return;
        try
        {
            await Task.Delay(Random.Shared.Next(500), stoppingToken);
        }
        finally
        {
            await room.ReleaseAsync(grant, CancellationToken.None);
        }
    }
}
