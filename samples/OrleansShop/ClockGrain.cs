using Coordinator.Client.Orleans;
using Orleans;

namespace OrleansShop;

internal interface IClockGrain : IGrainWithStringKey;

/// <summary>A singleton grain, which ticks on exactly one silo although the application never calls it.</summary>
internal sealed class ClockGrain : FencedGrain, IClockGrain
{
    public override Task OnActivateAsync(CancellationToken cancellationToken)
    {
        this.RegisterGrainTimer(TickAsync, dueTime: TimeSpan.Zero, period: TimeSpan.FromMilliseconds(250));
        return Task.CompletedTask;
    }

    private Task TickAsync()
    {
        long now = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();
        if (!FenceLost.IsCancellationRequested)
            Console.WriteLine($"Tick at {now} with token {FencingToken}");
        return Task.CompletedTask;
    }
}
