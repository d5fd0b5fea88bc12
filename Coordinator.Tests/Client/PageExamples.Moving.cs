using Coordinator.Client;
using Coordinator.Configuration;
using Microsoft.AspNetCore.Builder;

namespace Coordinator.Tests.Client;

/// <summary>
/// Examples from docs/moving.md. The tests also run them, against a group in which their names are unused.
/// </summary>
internal static partial class PageExamples
{
    internal static async Task MovingAsync(CoordinatorClient client)
    {
        long revision = (await client.Configuration.PutAsync("app/colour", "green")).Revision;
        Assert.Equal("green", (await client.Configuration.GetAsync("app/colour", new() { Revision = revision }))!.GetString());
        await client.Configuration.PutAsync("nodes/7", "10.0.0.7", new() { BindToSession = true });

        TransactionResult changed = await client.Configuration.Transaction()
            .If(Check.Version("app/colour").Is(1), Check.Missing("app/size"))
            .Then(Step.Put("app/colour", "blue"), Step.Put("app/size", "10"))
            .Else(Step.Get("app/colour"))
            .ExecuteAsync();
        Assert.True(changed.Succeeded);
        await Assert.ThrowsAsync<ConditionFailedException>(() =>
            client.Configuration.PutAsync("app/colour", "red", new() { ExpectedRevision = revision }));

        await using (LockHandle held = await client.Locks.AcquireAsync("orders/42"))
            Assert.True(held.IsHeld);
        await using (LockHandle held = await client.Locks.AcquireAsync("orders/42", new AcquireOptions { LockDelay = TimeSpan.FromSeconds(15) }))
            Assert.True(held.IsHeld);
        await using LeadershipHandle leadership = await client.Elections.CampaignAsync("scheduler", "host-1");

        AcquireOptions once = new() { AtLeastFor = TimeSpan.FromMinutes(10) };
        await using LockHandle? job = await client.Locks.TryAcquireAsync("jobs/nightly", once);
        if (job is not null)
            await Task.Delay(100, job.LostToken);    // The job. Pass job.FencingToken with its writes.
        Assert.NotNull(job);

        Task<ConfigUpdate> next = client.Configuration.WatchPrefixAsync("app/").FirstAsync().AsTask();
        while (!next.IsCompleted)
            await client.Configuration.PutAsync("app/colour", "white");
        Assert.Equal("white", Assert.Single((await next).Changes).Entry!.GetString());
    }

    internal static void MovingApplication(WebApplicationBuilder builder)
    {
        builder.Configuration.AddCoordinator("app/");
        builder.Configuration.AddCoordinator("app-production/");
    }
}
