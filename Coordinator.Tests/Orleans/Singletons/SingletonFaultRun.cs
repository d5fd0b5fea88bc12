using System.Diagnostics;
using Coordinator.Tests.Integrations;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Orleans;
using Orleans.Hosting;
using Orleans.Runtime.Placement;

namespace Coordinator.Tests.Orleans.Singletons;

/// <summary>
/// Takes a timer singleton and a loop singleton through events in a random order. Every wait also checks that no
/// activation continues alongside its successor, and that no silo is healthy after 35 seconds without work.
/// </summary>
internal sealed class SingletonFaultRun(InProcessGroupFixture coordinator, int seed, string key) : IAsyncDisposable
{
    private static readonly Type[] Singletons = [typeof(TimerSingleton), typeof(LoopSingleton)];
    private static readonly TimeSpan MaxHealthyIdleTime = TimeSpan.FromSeconds(35);

    private readonly Random _random = new(seed);
    private readonly HashSet<RelayedSilo> _disconnected = [];
    private readonly SingletonApplication _application = new(
        coordinator, "shop", TimeSpan.FromSeconds(4), silo => silo.AddSingletonGrain<ITimerSingleton>(key).AddSingletonGrain<ILoopSingleton>(key));

    private SingletonWorkLog Work => _application.Work;

    private IEnumerable<RelayedSilo> Connected => _application.Silos.Except(_disconnected);

    /// <param name="rounds">How often each kind of event occurs, apart from the single long outage.</param>
    public async Task RunAsync(int rounds)
    {
        Func<Task>[] kinds = [JoinAsync, StopAsync, KillAsync, DisconnectAsync, DeactivateAsync, MigrateAsync];
        Func<Task>[] events = [.. Enumerable.Repeat(kinds, rounds).SelectMany(round => round), OutageAsync];
        _random.Shuffle(events);

        while (_application.Silos.Count < 3)
            await JoinAsync();
        await WaitForWorkAsync("the start");

        foreach (Func<Task> next in events)
        {
            await next();
            await WaitForWorkAsync(next.Method.Name);
        }

        foreach (RelayedSilo silo in _application.Silos)
            await UntilAsync(async () => (await silo.CheckHealthAsync()).Status == HealthStatus.Healthy, "the silo is healthy again");
    }

    public ValueTask DisposeAsync() => _application.DisposeAsync();

    private Task JoinAsync() => _application.JoinAsync();

    private async Task StopAsync() => await _application.StopAsync(await ChooseHostAsync());

    private async Task KillAsync() => await _application.KillAsync(await ChooseHostAsync());

    /// <summary>Disconnects a silo until the next such event, so that other events occur in the meantime.</summary>
    private async Task DisconnectAsync()
    {
        ReconnectAll();
        RelayedSilo silo = await ChooseHostAsync();
        silo.Relay.StopResponding();
        _disconnected.Add(silo);
    }

    private async Task DeactivateAsync()
    {
        foreach (WorkStep step in Singletons.Select(grain => Work.Last(grain)!))
        {
            step.Activation.Deactivate(new DeactivationReason(DeactivationReasonCode.ApplicationRequested, "A test."));
            await ObserveUntilAsync(() => Work.Last(step.Grain)!.Token > step.Token, $"{step.Grain.Name} is activated again");
        }
    }

    private async Task MigrateAsync()
    {
        foreach (Type grain in Singletons)
            await MoveAsync(grain, Choose(Connected));
    }

    /// <summary>Disconnects all silos for over 35 seconds, and then adds another silo.</summary>
    private async Task OutageAsync()
    {
        foreach (RelayedSilo silo in _application.Silos)
            silo.Relay.StopResponding();
        await ObserveUntilAsync(() => Singletons.All(grain => Work.IdleTime(grain) > MaxHealthyIdleTime), "the work has stopped");

        await _application.JoinAsync(isConnected: false);
        await CheckAsync();
        ReconnectAll();
    }

    private void ReconnectAll()
    {
        foreach (RelayedSilo silo in _application.Silos)
            silo.Relay.Speak();
        _disconnected.Clear();
    }

    /// <summary>Chooses a silo other than the first, and ensures that it hosts at least one singleton.</summary>
    private async Task<RelayedSilo> ChooseHostAsync()
    {
        if (Connected.Count() == 1)
            await JoinAsync();

        RelayedSilo silo = Choose(Connected.Skip(1));
        await MoveAsync(Choose(Singletons), silo);
        return silo;
    }

    private T Choose<T>(IEnumerable<T> items) => items.ElementAt(_random.Next(items.Count()));

    private Task MoveAsync(Type grain, RelayedSilo target) => ObserveUntilAsync(
        () =>
        {
            WorkStep step = Work.Last(grain)!;
            if (!step.Silo.Equals(target.Address))
                step.Activation.Migrate(new() { [IPlacementDirector.PlacementHintKey] = target.Address });
            return step.Silo.Equals(target.Address);
        },
        $"{grain.Name} has moved");

    /// <summary>Waits for enough steps on connected silos that an earlier activation would also take several.</summary>
    private Task WaitForWorkAsync(string after)
    {
        long since = Stopwatch.GetTimestamp();
        return ObserveUntilAsync(() => Singletons.All(grain => Work.Of(grain).Count(IsNew) >= 5), $"both singletons work after {after}");

        bool IsNew(WorkStep step) => step.At > since && Connected.Any(silo => silo.Address.Equals(step.Silo));
    }

    private Task ObserveUntilAsync(Func<bool> condition, string description) => UntilAsync(
        async () =>
        {
            bool isMet = condition();
            await CheckAsync();
            return isMet;
        },
        description);

    private async Task CheckAsync()
    {
        foreach (Type grain in Singletons)
        {
            Work.AssertNoOverlap(grain);
            if (Work.IdleTime(grain) > MaxHealthyIdleTime)
                await AssertDegradedWhileIdleAsync(grain);
        }
    }

    private async Task AssertDegradedWhileIdleAsync(Type grain)
    {
        foreach (RelayedSilo silo in _application.Silos)
        {
            HealthStatus status = (await silo.CheckHealthAsync()).Status;
            TimeSpan idle = Work.IdleTime(grain);
            Assert.True(status == HealthStatus.Degraded || idle < MaxHealthyIdleTime, $"{silo.Address} is {status} after {idle} without {grain.Name}.");
        }
    }
}
