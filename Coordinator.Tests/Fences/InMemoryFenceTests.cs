using Coordinator.Client;
using Coordinator.Fences.EntityFrameworkCore;
using Coordinator.Fences.Npgsql;
using Coordinator.Hosting;
using Coordinator.Tests.Integrations;
using Coordinator.Tests.Integrations.Jobs;
using Microsoft.Data.Sqlite;
using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.DependencyInjection;

namespace Coordinator.Tests.Fences;

/// <summary>Tests fenced work on SQLite.</summary>
public sealed class InMemoryFenceTests : JobTest
{
    private readonly InMemoryFences _fences = new();

    [Fact]
    public async Task A_paused_holder_cannot_write_after_its_successor()
    {
        await using Shop shop = await CreateAsync();
        LockHandle paused = await Cluster.CreateClient().Locks.AcquireAsync("orders");
        Cluster.PauseHolder(paused);
        await Cluster.AdvanceAsync(TimeSpan.FromSeconds(30));
        shop.Add(new Order { Id = 1, State = "next" });
        using ((await Cluster.CreateClient().Locks.AcquireAsync("orders")).FenceSaveChanges())
            await shop.SaveChangesAsync();

        using FenceScope scope = paused.FenceSaveChanges();
        Assert.True(paused.IsHeld);
        shop.Add(new Order { Id = 2, State = "late" });
        await Assert.ThrowsAsync<FenceRefusedException>(() => shop.SaveChangesAsync());
        Assert.Throws<FenceRefusedException>(() => shop.SaveChanges());
        await Assert.ThrowsAsync<FenceRefusedException>(() => shop.Orders.ExecuteDeleteAsync());
        Assert.Equal("next", (await shop.Orders.SingleAsync()).State);
    }

    [Fact]
    public async Task Each_tenant_writes_to_its_own_database_and_a_tenant_without_fences_fails()
    {
        await using Shop a = await CreateAsync(), b = await CreateAsync();
        Dictionary<string, Shop> databases = new() { ["a"] = a, ["b"] = b, ["unfenced"] = a };
        JobInstance one = await StartWithAsync("one", services => services.AddSingleton(new Tenants([.. databases.Keys]))
            .AddDbContext<Shop>((scope, options) =>
            {
                string tenant = scope.GetRequiredService<WorkContext>().Partition!;
                options.UseSqlite(databases[tenant].Database.GetConnectionString());
                if (tenant != "unfenced")
                    options.UseFences().UseInMemoryFences(_fences);
            })
            .AddScheduledJob<Saving>(Name, job =>
            {
                job.Schedule = "1m";
                job.UsePartitionSource<TenantSource>();
                job.FenceWrites<Shop>();
            }));
        await Cluster.SkipAsync(Minute + TimeSpan.FromSeconds(1));
        using CancellationTokenSource timeout = new(2 * Minute);
        while (await one.Client.Jobs.ListAsync().AnyAsync(job => job.Runs.Count == 0))
            await Task.Delay(10, timeout.Token);

        Assert.Equal(("a", "b"), ((await a.Orders.SingleAsync()).State, (await b.Orders.SingleAsync()).State));
        Assert.Contains("Call UseFences", (await one.Client.Jobs.GetAsync($"{Name}/unfenced"))!.Runs[0].Message, StringComparison.Ordinal);
    }

    private async Task<Shop> CreateAsync()
    {
        DbContextOptionsBuilder<Shop> options = new();
        options.UseSqlite($"Data Source={Guid.NewGuid():N};Mode={SqliteOpenMode.Memory};Cache=Shared").UseInMemoryFences(_fences);
        Shop shop = new(options.Options);
        await shop.Database.OpenConnectionAsync();
        await shop.Database.EnsureCreatedAsync();
        await shop.Database.InstallFencesAsync();
        return shop;
    }

    private sealed class Saving(Shop shop) : ScheduledJob
    {
        protected override Task RunAsync(JobRun run, CancellationToken stopping)
        {
            shop.Add(new Order { Id = 1, State = run.Partition! });
            return shop.SaveChangesAsync(stopping);
        }
    }
}
