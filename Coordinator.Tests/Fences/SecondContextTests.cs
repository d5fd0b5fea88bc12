using Coordinator.Fences.EntityFrameworkCore;
using Coordinator.Tests.Postgres;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Storage;
using Npgsql;

namespace Coordinator.Tests.Fences;

/// <summary>Tests a second context that writes while the first has a fenced transaction, without timeouts.</summary>
[Trait("Category", "Slow")]
public sealed class SecondContextTests(PostgresServer server) : FenceTest(server)
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public Task A_thread_that_waits_for_its_own_transaction_fails(bool saves) => Task.Run(() =>
    {
        using FenceScope scope = new HeldLock(7, "orders/42").FenceSaveChanges();
        using Shop first = Open(), second = Open();
        using IDbContextTransaction transaction = first.Database.BeginTransaction();
        Insert(first, 1, saves);

        Exception failure = Assert.ThrowsAny<Exception>(() => Insert(second, 2, saves));

        PostgresException blocked = Assert.IsType<PostgresException>(failure.GetBaseException());
        Assert.Equal(PostgresErrorCodes.LockNotAvailable, blocked.SqlState);
        Assert.Contains("UseTransaction", blocked.Message, StringComparison.Ordinal);
        transaction.Commit();
        second.ChangeTracker.Clear();
        Insert(second, 2, saves);
    }).WaitAsync(4 * WaitTimeout);

    [Fact]
    public async Task A_concurrent_task_waits_for_the_transaction()
    {
        using FenceScope scope = new HeldLock(7, "orders/42").FenceSaveChanges();
        await using Shop first = Open(), second = Open();
        await using IDbContextTransaction transaction = await first.Database.BeginTransactionAsync();
        Insert(first, 1, saves: true);

        Task concurrent = Task.Run(() => Insert(second, 2, saves: true));
        await UntilAsync(
            "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock' AND now() - xact_start > '0.6s'", 1);
        await transaction.CommitAsync();

        await concurrent;
        Assert.Equal(3, await first.Orders.CountAsync());
    }

    private static void Insert(Shop shop, int id, bool saves)
    {
        if (saves)
        {
            shop.Orders.Add(new Order { Id = id, State = "new" });
            shop.SaveChanges();
        }
        else
        {
            shop.Database.ExecuteSql($"INSERT INTO orders VALUES ({id}, 'new')");
        }
    }

    private Shop Open() => new(new DbContextOptionsBuilder<Shop>().UseNpgsql(Source, npgsql => npgsql.CommandTimeout(0)).UseFences().Options);
}
