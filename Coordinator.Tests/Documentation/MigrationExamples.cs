using Coordinator.Client;
using Coordinator.Configuration;
using Microsoft.AspNetCore.Builder;

namespace Coordinator.Tests.Documentation;

/// <summary>
/// Examples from docs/guides/migrating.md. The tests also run them, against a group in which their names are unused.
/// </summary>
internal static class MigrationExamples
{
    internal static async Task RunAsync(CoordinatorClient client)
    {
        long revision = (await client.Configuration.PutAsync("app/color", "green")).Revision;
        Assert.Equal("green", (await client.Configuration.GetAsync("app/color", new() { Revision = revision }))!.GetString());
        await client.Configuration.PutAsync("nodes/7", "10.0.0.7", new() { BindToSession = true });

        TransactionResult changed = await client.Configuration.Transaction()
            .If(Check.Version("app/color").Is(1), Check.Missing("app/size"))
            .Then(Step.Put("app/color", "blue"), Step.Put("app/size", "10"))
            .Else(Step.Get("app/color"))
            .ExecuteAsync();
        Assert.True(changed.Succeeded);
        await Assert.ThrowsAsync<ConditionFailedException>(() =>
            client.Configuration.PutAsync("app/color", "red", new() { ExpectedRevision = revision }));

        await using (LockHandle held = await client.Locks.AcquireAsync("orders/42"))
            Assert.True(held.IsHeld);
        await using (LockHandle held = await client.Locks.AcquireAsync("orders/42", TimeSpan.FromSeconds(30)))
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
            await client.Configuration.PutAsync("app/color", "white");
        Assert.Equal("white", Assert.Single((await next).Changes).Entry!.GetString());
    }

    internal static void Configure(WebApplicationBuilder builder)
    {
        builder.Configuration.AddCoordinator("app/");
        builder.Configuration.AddCoordinator("app-production/");
    }
}
