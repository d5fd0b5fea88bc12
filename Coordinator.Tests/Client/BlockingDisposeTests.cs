using Coordinator.Client;
using Microsoft.Extensions.DependencyInjection;

namespace Coordinator.Tests.Client;

/// <summary>Tests synchronous disposal, for service containers and <c>using</c> blocks that cannot await.</summary>
public sealed class BlockingDisposeTests
{
    [Fact]
    public async Task Disposing_the_service_container_synchronously_releases_locks_under_a_synchronization_context()
    {
        await using FakeSilo silo = await FakeSilo.StartAsync();
        ServiceProvider services = new ServiceCollection()
            .AddSingleton(_ => new CoordinatorClient(silo.Address))
            .AddSingleton(made => made.GetRequiredService<CoordinatorClient>().Sessions.CreateAsync().GetAwaiter().GetResult())
            .AddSingleton(made => made.GetRequiredService<CoordinatorSession>().Locks.AcquireAsync("a").GetAwaiter().GetResult())
            .AddSingleton(made => made.GetRequiredService<CoordinatorClient>().Locks.AcquireAsync("b").GetAwaiter().GetResult() as HoldingHandle)
            .BuildServiceProvider();
        LockHandle held = services.GetRequiredService<LockHandle>();
        services.GetRequiredService<HoldingHandle>();
        Assert.Equal(2, silo.Check(cluster => cluster.Held.Count()));

        Thread thread = new(() =>
        {
            SynchronizationContext.SetSynchronizationContext(new BusyContext());
            services.Dispose();
        });
        thread.Start();
        await Task.Run(thread.Join).WaitAsync(TimeSpan.FromSeconds(30));

        Assert.False(held.IsHeld);
        Assert.Empty(silo.Check(cluster => cluster.Sessions.Keys.ToArray()));
    }

    [Fact]
    public void Every_public_IAsyncDisposable_type_also_implements_IDisposable() => Assert.All(
        typeof(CoordinatorClient).Assembly.GetExportedTypes().Where(type => type.IsAssignableTo(typeof(IAsyncDisposable))),
        type => Assert.True(type.IsAssignableTo(typeof(IDisposable)), type.Name));

    /// <summary>Simulates the synchronization context of a blocked thread, which never runs posted callbacks.</summary>
    private sealed class BusyContext : SynchronizationContext
    {
        public override void Post(SendOrPostCallback d, object? state)
        {
        }
    }
}
