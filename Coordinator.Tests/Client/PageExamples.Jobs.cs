using Coordinator.Client;
using Coordinator.Fences.EntityFrameworkCore;
using Coordinator.Hosting;
using Microsoft.AspNetCore.Builder;
using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Coordinator.Tests.Client;

/// <summary>Examples for scheduled jobs.</summary>
internal static partial class PageExamples
{
    internal static async Task JobsAsync(WebApplicationBuilder builder, CoordinatorClient client)
    {
        builder.AddCoordinator("shop");    // Needs only the application's database.
        builder.Services.AddDbContext<ShopDbContext>(options => options.UseNpgsql(builder.Configuration.GetConnectionString("shop")).UseFences());
        builder.Services.AddScheduledJob<Billing>("billing/nightly", job =>
        {
            job.Schedule = "0 2 * * *";
            job.TimeZone = "Europe/Berlin";
            job.OnLostRun = LostRun.StartAgain;
            job.FenceWrites<ShopDbContext>();    // Rejects writes of a lost run.
        });

        builder.Services.AddScheduledJob<Billing>("billing/nightly", job => job.Schedule = "0 2 * * *");

        builder.Services.AddScheduledJob<Billing>("billing/nightly", builder.Configuration.GetSection("Jobs:Billing"));

        builder.Services.AddStartupTask<Migrate>("shop/migrate");

        await foreach (JobDescription job in client.Jobs.ListAsync("billing/"))
            Console.WriteLine($"{job.Name} is due at {job.NextDue:u}, and last succeeded {job.LastSuccessAgo} ago");

        await client.Jobs.RunNowAsync("billing/nightly");
        await client.Jobs.PauseAsync("billing/nightly");

        await client.Locks.RequestReleaseAsync("billing/nightly", "maintenance");

        builder.Services.AddHealthChecks().AddCoordinatorJobs();
    }

    internal sealed class Billing(ShopDbContext shop) : ScheduledJob
    {
        protected override Task RunAsync(JobRun run, CancellationToken stopping) => shop.BillAsync(DateOnly.FromDateTime(run.ScheduledFor.Date), stopping);
    }

    internal sealed class Migrate(ShopDbContext shop) : StartupTask
    {
        protected override async Task RunAsync(HoldingHandle held, CancellationToken stopping)
        {
            await shop.Database.MigrateAsync(stopping);
            await shop.Database.InstallFencesAsync(stopping);    // Required by FenceWrites. Idempotent.
        }
    }

    /// <summary>A job with the signature that Quartz.NET requires.</summary>
    internal sealed class QuartzBilling(CoordinatorClient client, ShopDbContext shop)
    {
        public async Task Execute(IJobExecutionContext context)
        {
            await using LockHandle? held = await client.Locks.TryAcquireAsync("billing/nightly");
            if (held is null)
                return;    // Another worker is running the job.
            using FenceScope scope = held.FenceSaveChanges();
            await shop.BillAsync(DateOnly.FromDateTime(context.FireTimeUtc.Date), held.LostToken);
        }
    }

    internal interface IJobExecutionContext
    {
        DateTimeOffset FireTimeUtc { get; }
    }

    internal sealed class ShopDbContext(DbContextOptions<ShopDbContext> options) : DbContext(options)
    {
        public Task BillAsync(DateOnly day, CancellationToken stopping) => Database.ExecuteSqlAsync($"SELECT {day}", stopping);
    }
}
