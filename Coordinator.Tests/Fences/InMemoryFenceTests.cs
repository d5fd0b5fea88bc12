using System.Runtime.CompilerServices;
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

    [Theory]
    [InlineData(null)]
    [InlineData("a")]
    public async Task Each_tenant_writes_to_its_own_database_and_a_tenant_without_fences_fails(string? defaultTenant)
    {
        await using Shop a = await CreateAsync(), b = await CreateAsync();
        Dictionary<string, Shop> databases = new() { ["a"] = a, ["b"] = b, ["unfenced"] = a };
        JobInstance one = await StartWithAsync("one", services => services.AddSingleton(new Tenants([.. databases.Keys]))
            .AddDbContext<Shop>((scope, options) =>
            {
                string tenant = scope.GetRequiredService<WorkContext>().Partition ?? defaultTenant!;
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
        await RunAllJobsAsync(one);

        Assert.Equal(("a", "b"), ((await a.Orders.SingleAsync()).State, (await b.Orders.SingleAsync()).State));
        Assert.Contains("Call UseFences", (await one.Client.Jobs.GetAsync($"{Name}/unfenced"))!.Runs[0].Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_job_that_selects_its_tenant_after_it_has_started_writes_to_that_database()
    {
        await using Shop fallback = await CreateAsync(), tenant = await CreateAsync();
        JobInstance one = await StartWithAsync("one", services => services.AddSingleton(new StrongBox<Shop>(tenant))
            .AddScoped(_ => new SqliteConnectionStringBuilder(fallback.Database.GetConnectionString()))
            .AddDbContext<Shop>((scope, options) =>
                options.UseSqlite(scope.GetRequiredService<SqliteConnectionStringBuilder>().ConnectionString).UseInMemoryFences(_fences))
            .AddScheduledJob<Selecting>(Name, job =>
            {
                job.Schedule = "1m";
                job.FenceWrites<Shop>();
            }));
        await RunAllJobsAsync(one);

        Assert.Equal((0, 1), (await fallback.Orders.CountAsync(), await tenant.Orders.CountAsync()));
    }

    private async Task RunAllJobsAsync(JobInstance instance)
    {
        await Cluster.SkipAsync(Minute + TimeSpan.FromSeconds(1));
        using CancellationTokenSource timeout = new(2 * Minute);
        while (await instance.Client.Jobs.ListAsync().AnyAsync(job => job.Runs.Count == 0))
            await Task.Delay(10, timeout.Token);
    }

    private async Task<Shop> CreateAsync()
    {
        string database = $"Data Source={Guid.NewGuid():N};Mode={SqliteOpenMode.Memory};Cache=Shared";
        Shop shop = new(new DbContextOptionsBuilder<Shop>().UseSqlite(database).UseInMemoryFences(_fences).Options);
        await shop.Database.OpenConnectionAsync();
        await shop.Database.EnsureCreatedAsync();
        await shop.Database.InstallFencesAsync();
        return shop;
    }

    private sealed class Selecting(IServiceProvider scope, StrongBox<Shop> tenant) : ScheduledJob
    {
        protected override Task RunAsync(JobRun run, CancellationToken stopping)
        {
            scope.GetRequiredService<SqliteConnectionStringBuilder>().ConnectionString = tenant.Value!.Database.GetConnectionString();
            Shop shop = scope.GetRequiredService<Shop>();
            shop.Add(new Order { Id = 1, State = "selected" });
            return shop.SaveChangesAsync(stopping);
        }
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
