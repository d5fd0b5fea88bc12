using Coordinator.Client;
using Coordinator.Client.Orleans;
using Coordinator.DistributedLock;
using Coordinator.Fences.EntityFrameworkCore;
using Coordinator.Fences.Npgsql;
using Coordinator.Grains.Backup;
using Coordinator.Grains.Orleans;
using Coordinator.Silo.Orleans;
using Medallion.Threading;
using Microsoft.AspNetCore.Builder;
using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Npgsql;
using Orleans;

namespace Coordinator.Tests.Client;

/// <summary>
/// The documentation examples, copied verbatim with one method per page, to prove that they compile as a reader pastes
/// them. They need a server and are never called. Other tests exercise each member that they use against a real server.
/// </summary>
internal static partial class PageExamples
{
    internal static async Task ReadmeAsync()
    {
        await using var client = new CoordinatorClient("http://127.0.0.1:7400");

        await using (LockHandle held = await client.Locks.AcquireAsync("orders/43", TimeSpan.FromSeconds(30)))
        {
            // The resource rejects a token lower than the highest it has seen (fence bigint NOT NULL DEFAULT 0):
            // UPDATE orders SET state = 'shipped', fence = @token WHERE id = 43 AND fence <= @token
            Console.WriteLine($"Order 43 is mine, with token {held.FencingToken}.");
            await Task.Delay(1000, held.LostToken); // Your work. It is canceled if the lock is lost.
        }

        await client.Configuration.PutAsync("orders/currency", "EUR");
        string currency = (await client.Configuration.GetAsync("orders/currency"))!.GetString();
        Console.WriteLine($"The currency is {currency}. Ctrl-C ends this; change it meanwhile:");

        // Delivers every change exactly once, across restarts and failovers.
        await foreach (ConfigUpdate update in client.Configuration.WatchPrefixAsync("orders/"))
        {
            foreach (ConfigChange change in update.Changes)
                Console.WriteLine($"{change.Key} is {change.Entry?.GetString() ?? "deleted"}.");
        }
    }

    internal static async Task PackagesAsync()
    {
        await using var client = new CoordinatorClient("http://127.0.0.1:7400");

        await using LockHandle held = await client.Locks.AcquireAsync("orders/42", TimeSpan.FromSeconds(30));
        // The resource rejects a token lower than the highest it has seen (fence bigint NOT NULL DEFAULT 0):
        // UPDATE orders SET state = 'shipped', fence = @token WHERE id = 42 AND fence <= @token
        Console.WriteLine($"Order 42 is mine, with token {held.FencingToken}.");
    }

    internal static async Task ClientLockAsync(CoordinatorClient client)
    {
        await using LockHandle held = await client.Locks.AcquireAsync("orders/42", TimeSpan.FromSeconds(30));
        await Task.Delay(1000, held.LostToken);    // Your work. It is canceled if the lock is lost.

        await using LockHandle? free = await client.Locks.TryAcquireAsync("orders/42");
        if (free is null)
            Console.WriteLine("Somebody else has it.");
    }

    internal static async Task ClientAsync()
    {
        await using CoordinatorClient client = new CoordinatorClientBuilder()
            .AddEndpoint("http://127.0.0.1:7400")
            .WithSessionTtl(TimeSpan.FromSeconds(30))
            .Build();

        AcquireOptions options = new() { Wait = TimeSpan.FromSeconds(30), MaxHold = TimeSpan.FromMinutes(5), Label = "nightly" };
        await using (LockHandle both = await client.Locks.AcquireAllAsync(["orders/42", "orders/stock"], options))
            await Task.Delay(100, both.LostToken);    // Your work. Pass both.FencingToken with its writes.

        if (await client.Locks.DescribeAsync("orders/42") is { } busy)
            Console.WriteLine(busy);
        await client.Locks.RequestReleaseAsync("orders/42", "maintenance at noon");
        await client.Locks.ForceReleaseAsync("orders/42", "its holder hangs");

        await using ReaderWriterLockHandle handle =
            await client.ReaderWriterLocks.AcquireReadLockAsync("prices", TimeSpan.FromSeconds(5));
        await handle.UpgradeAsync(TimeSpan.FromSeconds(5));
        Console.WriteLine($"Prices are written with token {handle.FencingToken}.");
        await handle.DowngradeAsync();

        await using ReaderWriterLockHandle stock = await client.ReaderWriterLocks.AcquireUpgradeableReadLockAsync("stock/7");
        // Other clients can read, but cannot write or upgrade.
        if (await stock.TryUpgradeAsync(TimeSpan.FromSeconds(5)))
            Console.WriteLine($"Stock 7 is written with token {stock.FencingToken}.");

        await using SemaphoreHandle permit = await client.Semaphores.AcquireAsync("imports", limit: 3);

        await using LeadershipHandle leadership = await client.Elections.CampaignAsync("scheduler", "http://host-1");
        await leadership.ProclaimAsync("http://host-1:8080");

        await foreach (Leader? leader in client.Elections.ObserveAsync("scheduler"))
            Console.WriteLine(leader?.Value ?? "nobody leads");

        await using LeaseHandle lease = await client.Leases.AcquireAsync("reports", "job-7", TimeSpan.FromMinutes(1));
        await client.Leases.RenewAsync("reports", lease.FencingToken);

        await using CoordinatorSession session = await client.Sessions.CreateAsync(TimeSpan.FromSeconds(10), "import worker");
        await using LockHandle ofItsOwn = await session.Locks.AcquireAsync("orders/42");
        await foreach (SessionDescription other in client.Sessions.ListAsync())
            Console.WriteLine($"{other.Id}: {other.Metadata}");

        await client.Configuration.PutAsync("orders/currency", "EUR");
    }

    internal static async Task ConfigurationAsync()
    {
        await using var client = new CoordinatorClient("http://127.0.0.1:7400");
        CoordinatorConfiguration configuration = client.Configuration;
        CancellationToken stopping = CancellationToken.None;    // In a service, use stoppingToken.

        await configuration.PutAsync("app/colour", "green");                     // text, as UTF-8
        int[] sizes = [10, 20];
        await configuration.PutJsonAsync("app/sizes", sizes);                    // JSON
        await configuration.PutAsync("app/logo", new byte[] { 0x89, 0x50 }, new() { ContentType = "image/png" });

        ConfigEntry? entry = await configuration.GetAsync("app/colour");         // null if the key does not exist
        string colour = entry!.GetString();
        int[]? stored = (await configuration.GetAsync("app/sizes"))!.GetJson<int[]>();

        await foreach (ConfigEntry setting in configuration.ListAsync("app/"))   // in key order, at one revision
            Console.WriteLine($"{setting.Key} = {setting.GetString()}");
        long settings = await configuration.CountAsync("app/");
        await configuration.DeleteAsync("app/logo");                             // false if the key did not exist

        await configuration.PutAsync("app/colour", "blue", new() { ExpectedVersion = entry.Version });
        await configuration.PutAsync("shop/stock/42", "12", new() { MustNotExist = true });

        TransactionResult result = await configuration.Transaction()
            .If(Check.Version("shop/stock/42").Is(1), Check.Missing("shop/orders/7"))
            .Then(Step.Put("shop/stock/42", "11"), Step.Put("shop/orders/7", "1 of 42"))
            .Else(Step.Get("shop/stock/42"))
            .ExecuteAsync();
        if (!result.Succeeded)
            Console.WriteLine($"Somebody else was faster: {result.Results?[0].Entry?.GetString()}");

        long revision = result.Revision;
        ConfigEntry? then = await configuration.GetAsync("shop/stock/42", new() { Revision = revision });
        ConfigSnapshot all = await configuration.SnapshotAsync("shop/stock/", new() { Revision = revision });

        long hourAgo = await configuration.FindRevisionAsync(DateTimeOffset.Now.AddHours(-1), "shop/stock/");   // the revision at that time
        await configuration.RollBackAsync("shop/stock/", revision);   // one new revision; deletes newer keys
        await configuration.CompactAsync(revision);              // discards earlier history

        await foreach (ConfigUpdate update in configuration.WatchPrefixAsync("app/", cancellationToken: stopping))
        {
            foreach (ConfigChange change in update.Changes)
                Console.WriteLine($"{update.Revision}: {change.Key} {change.Kind} {change.Entry?.GetString()}");
        }

        void Use(IReadOnlyDictionary<string, ConfigEntry> settings) => Console.WriteLine($"{settings.Count} settings");

        while (true)
        {
            ConfigSnapshot snapshot = await configuration.SnapshotAsync("app/", cancellationToken: stopping);
            var latest = snapshot.Entries.ToDictionary(one => one.Key);
            Use(latest);
            try
            {
                WatchOptions next = new() { FromRevision = snapshot.NextRevision };
                await foreach (ConfigUpdate update in configuration.WatchPrefixAsync("app/", next, stopping))
                {
                    foreach (ConfigChange change in update.Changes)
                    {
                        if (change.Entry is { } changed)
                            latest[change.Key] = changed;
                        else
                            latest.Remove(change.Key);
                    }
                    Use(latest);
                }
            }
            catch (RevisionCompactedException)
            {
                // The missed revisions were compacted. Take a new snapshot.
            }
        }
    }

    internal static async Task ClusterAsync()
    {
        await using var client = new CoordinatorClient(new CoordinatorClientOptions
        {
            Endpoints = ["http://10.0.0.1:7400", "http://10.0.0.2:7400", "http://10.0.0.3:7400"],
        });
    }

    internal static void InAnApplication(WebApplicationBuilder builder)
    {
        builder.UseOrleans(silo =>
        {
            // Configure the application's own clustering and reminders as usual.
            silo.UseCoordinatorMembership();
            silo.UseCoordinator(new OrleansGroupOptions
            {
                ConnectionString = "Host=…;Database=coordinator",
                WitnessFolder = "/var/lib/shop/witness", // Detects a restore of the database from an old backup.
            });
        });
    }

    internal static void WithTelemetry(WebApplicationBuilder builder)
    {
        builder.Services.AddOpenTelemetry()
            .WithMetrics(metrics => metrics.AddMeter("Coordinator.Client"))
            .WithTracing(tracing => tracing.AddSource("Coordinator.Client"));
    }

    internal static OrleansGroupOptions Restored() => new()
    {
        ConnectionString = "Host=…;Database=coordinator",
        Restore = new ClusterRestore { Files = [SnapshotFile.Parse(File.ReadAllBytes("group-0.snapshot"))] },
    };

    internal static async Task FencesAsync(CoordinatorClient client)
    {
        await using NpgsqlDataSource database = NpgsqlDataSource.Create("Host=…;Database=shop");
        await database.InstallFencesAsync();    // Idempotent, so it can run at every start.

        await using LockHandle held = await client.Locks.AcquireAsync("orders/42", TimeSpan.FromSeconds(30));
        await using NpgsqlConnection connection = await database.OpenConnectionAsync();
        await using NpgsqlTransaction transaction = await connection.BeginTransactionAsync();
        await connection.AssertFenceAsync(held, transaction);
        await using (NpgsqlCommand ship = new("UPDATE orders SET state = 'shipped' WHERE id = 42", connection, transaction))
            await ship.ExecuteNonQueryAsync();
        await transaction.CommitAsync();
    }

    internal static async Task FencedContextsAsync(CoordinatorClient client)
    {
        DbContextOptions<ShopContext> options =
            new DbContextOptionsBuilder<ShopContext>().UseNpgsql("Host=…;Database=shop").UseFences().Options;
        await using ShopContext shop = new(options);
        await shop.Database.InstallFencesAsync();    // Idempotent, so it can run at every start.

        await using LockHandle held = await client.Locks.AcquireAsync("orders/42", TimeSpan.FromSeconds(30));
        using FenceScope scope = held.FenceSaveChanges();
        shop.Add(new Shipment { OrderId = 42 });
        await shop.SaveChangesAsync();
    }

    internal static async Task DistributedLockAsync()
    {
#pragma warning disable CA1859 // The interface is what the rest of the program knows.
        IDistributedLockProvider provider = new CoordinatorDistributedSynchronizationProvider("http://127.0.0.1:7400");

        await using IDistributedSynchronizationHandle handle = await provider.CreateLock("orders/42").AcquireAsync(TimeSpan.FromSeconds(30));
        Console.WriteLine($"Order 42 is mine, with token {handle.GetHolding().FencingToken}.");
#pragma warning restore CA1859
    }

    private sealed class ShopContext(DbContextOptions<ShopContext> options) : DbContext(options);

    private sealed class Shipment
    {
        public int OrderId { get; set; }
    }

    private abstract class SomeGrain : Grain
    {
        internal async Task UseAsync()
        {
            await using LockHandle held = await GrainFactory.GetCoordinator().Locks.AcquireAsync("orders/42", TimeSpan.FromSeconds(10));
        }
    }
}
