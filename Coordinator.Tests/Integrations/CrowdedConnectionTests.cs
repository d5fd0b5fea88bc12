using Coordinator.Client;
using Coordinator.Contracts;

namespace Coordinator.Tests.Integrations;

/// <summary>Tests that a client at its limit of concurrent requests still receives its grants and responses.</summary>
[Trait("Category", "Long")]
public sealed class CrowdedConnectionTests(InProcessGroupFixture group) : IClassFixture<InProcessGroupFixture>
{
    private static readonly TimeSpan WaitTimeout = InProcessGroupFixture.WaitTimeout;

    [Fact]
    public async Task Queued_acquire_requests_succeed_when_the_client_is_at_its_limit_of_waiting_requests()
    {
        await using CoordinatorClient client = new(group.Address);
        string[] names = ["imports/1", "imports/2"];
        SemaphoreHandle[] held = [.. await Task.WhenAll(names.Select(name => client.Semaphores.AcquireAsync(name, 1)))];
        Task<SemaphoreHandle>[] waiting = [.. Enumerable.Range(0, 1024).Select(i => client.Semaphores.AcquireAsync(names[i % 2], 1))];
        using CancellationTokenSource timeout = new(WaitTimeout);
        // Requests for contended semaphores can use only half of the client's limit of waiting requests. Requests for
        // locks then use the other half.
        foreach (string name in names)
        {
            while ((await group.Client.Semaphores.DescribeAsync(name, timeout.Token))?.Waiters.Count < waiting.Length / 4)
                await Task.Delay(100, timeout.Token);
        }
        await using CoordinatorClient other = new(group.Address);
        LockHandle[] busy = await Task.WhenAll(Enumerable.Range(0, 512).Select(i => other.Locks.AcquireAsync($"busy/{i}")));
        Task<LockHandle>[] blocked = [.. busy.Select(handle => client.Locks.AcquireAsync(handle.Name))];
        while ((await group.Client.Locks.DescribeAsync(busy[^1].Name, timeout.Token))?.Waiters.Count is not 1)
            await Task.Delay(100, timeout.Token);

        foreach (SemaphoreHandle permit in held)
            await permit.ReleaseAsync().WaitAsync(WaitTimeout);
        for (int i = 0; i < 10; i++)
        {
            Task<SemaphoreHandle> granted = await Task.WhenAny(waiting).WaitAsync(WaitTimeout);
            await (await granted).ReleaseAsync().WaitAsync(WaitTimeout);
            waiting = [.. waiting.Where(task => task != granted)];
        }
        await Task.WhenAll(busy.Select(handle => handle.ReleaseAsync())).WaitAsync(WaitTimeout);
        Assert.All(await Task.WhenAll(blocked).WaitAsync(WaitTimeout), handle => Assert.True(handle.IsHeld));
    }

    [Fact]
    public async Task Many_concurrent_large_reads_all_complete()
    {
        await using CoordinatorClient client = new(new CoordinatorClientOptions { Endpoints = [group.Address], RequestTimeout = WaitTimeout });
        await client.Configuration.PutAsync("large", new byte[Limits.ValueBytesMax]);

        await Task.WhenAll(Enumerable.Range(0, 48).Select(async _ =>
            Assert.Equal(Limits.ValueBytesMax, (await client.Configuration.GetAsync("large"))!.Value.Length)));
    }
}
