using System.Diagnostics.CodeAnalysis;
using Coordinator.Client;
using Coordinator.Client.Orleans;
using Coordinator.Hosting;
using Coordinator.Testing;
using Microsoft.Extensions.DependencyInjection;
using Orleans;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Runtime;

namespace Coordinator.Tests.Orleans;

/// <summary>Tests what a fenced grain's code observes when the grain releases its lock or cannot acquire it.</summary>
[Trait("Category", "Slow")]
[SuppressMessage("Reliability", "CA1001", Justification = "DisposeAsync disposes the cluster.")]
public sealed class FencedGrainReleaseTests : IAsyncLifetime
{
    private readonly TestCluster _cluster = new(new() { InactivityTimeout = TimeSpan.FromMinutes(2) });
    private readonly TaskCompletionSource<LingeringGrain> _activated = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync() => await _cluster.DisposeAsync();

    [Theory]
    [InlineData("deactivates")]
    [InlineData("fails-activation")]
    [InlineData("outlasts-deactivation")]
    public async Task The_grain_is_notified_before_its_lock_is_released(string key)
    {
        await using LocalSiloHost silo = await StartAsync("shop", key == "outlasts-deactivation" ? TimeSpan.FromMilliseconds(100) : TimeSpan.FromMinutes(2));
        silo.Grains.GetGrain<ILingeringGrain>(key).LeaveAsync().Ignore();
        LingeringGrain grain = await _activated.Task.WaitAsync(TimeSpan.FromMinutes(2));

        CoordinatorClient other = _cluster.CreateClient();
        await UntilAsync(async () => await other.Locks.DescribeAsync($"grain/lingering/{key}") is null);

        Assert.True(grain.Lost.IsCancellationRequested);
        Assert.Throws<FenceLostException>(grain.Check);
        await Assert.ThrowsAsync<FenceLostException>(grain.WriteLateAsync);
    }

    [Fact]
    public async Task A_grain_can_write_and_use_FenceLost_while_it_deactivates()
    {
        await using LocalSiloHost silo = await StartAsync("shop", TimeSpan.FromMinutes(2));
        ILingeringGrain grain = silo.Grains.GetGrain<ILingeringGrain>("writes");

        await grain.LeaveAsync();

        Assert.Equal(1, await grain.CountDeactivationsAsync());
    }

    [Fact]
    public async Task The_error_names_the_other_service_that_holds_the_lock_and_the_remedy()
    {
        await using LocalSiloHost billing = await StartAsync("billing", TimeSpan.FromMinutes(2));
        await using LocalSiloHost shipping = await StartAsync("shipping", TimeSpan.FromMinutes(2));
        await billing.Grains.GetGrain<ILingeringGrain>("shared").CountDeactivationsAsync();

        LockNotAcquiredException failure =
            await Assert.ThrowsAsync<LockNotAcquiredException>(shipping.Grains.GetGrain<ILingeringGrain>("shared").CountDeactivationsAsync);

        Assert.Equal("grain/lingering/shared", failure.Name);
        Assert.Contains("belongs to the service \"billing\"", failure.Message, StringComparison.Ordinal);
        Assert.Contains("different keys, or override FenceName", failure.Message, StringComparison.Ordinal);
    }

    private Task<LocalSiloHost> StartAsync(string service, TimeSpan deactivationTimeout) => LocalSiloHost.StartAsync(silo => silo
        .UseCoordinatorClient()
        .Configure<ClusterOptions>(cluster => cluster.ServiceId = service)
        .Configure<GrainCollectionOptions>(collection => collection.DeactivationTimeout = deactivationTimeout)
        .Services.AddCoordinatorClient(_cluster.Connect).AddSingleton(_activated));
}

public interface ILingeringGrain : IGrainWithStringKey
{
    [ResponseTimeout("00:02:00")]
    Task LeaveAsync();

    [ResponseTimeout("00:02:00")]
    Task<long> CountDeactivationsAsync();
}

/// <summary>A grain whose members a test uses after the activation has ended, as a leftover task would.</summary>
public sealed class LingeringGrain(
    TaskCompletionSource<LingeringGrain> activated, [PersistentState("lingering")] IPersistentState<FencedState<long>> deactivations)
    : FencedGrain, ILingeringGrain
{
    internal CancellationToken Lost { get; private set; }

    protected override TimeSpan FenceTimeout => Key == "shared" ? TimeSpan.Zero : base.FenceTimeout;

    private string Key => this.GetPrimaryKeyString();

    public override Task OnActivateAsync(CancellationToken cancellationToken)
    {
        Lost = FenceLost;
        activated.TrySetResult(this);
        return Key == "fails-activation" ? throw new InvalidOperationException("A test.") : Task.CompletedTask;
    }

    public override async Task OnDeactivateAsync(DeactivationReason reason, CancellationToken cancellationToken)
    {
        await Task.Delay(Key == "outlasts-deactivation" ? Timeout.Infinite : 1, FenceLost);
        await WriteAsync(deactivations, deactivations.State.Value + 1);
    }

    public Task LeaveAsync()
    {
        DeactivateOnIdle();
        return Task.CompletedTask;
    }

    public Task<long> CountDeactivationsAsync() => Task.FromResult(deactivations.State.Value);

    internal void Check() => ThrowIfLost();

    internal Task WriteLateAsync() => WriteAsync(deactivations, -1);
}
