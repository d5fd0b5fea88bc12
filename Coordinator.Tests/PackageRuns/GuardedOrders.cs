using Coordinator.Client;
using Coordinator.Fences.EntityFrameworkCore;
using Coordinator.Fences.Npgsql;
using Microsoft.EntityFrameworkCore;
using Npgsql;

namespace Coordinator.Tests.PackageRuns;

/// <summary>
/// A table of orders in PostgreSQL. Writes to each order are protected by a fencing token, using one of the three
/// techniques (guards) that the documentation shows.
/// </summary>
internal sealed class GuardedOrders(string connectionString) : IAsyncDisposable
{
    public static readonly string[] Guards = ["Npgsql", "Entity Framework Core", "a user-defined column"];

    private readonly NpgsqlDataSource _source = NpgsqlDataSource.Create(connectionString);
    private readonly DbContextOptions<Shop> _shop = new DbContextOptionsBuilder<Shop>().UseNpgsql(connectionString).UseFences().Options;

    public static string LockOf(int id) => $"run/orders/{id}";

    public async Task CreateAsync(int count)
    {
        await _source.InstallFencesAsync();
        await using NpgsqlCommand create = _source.CreateCommand(
            $"""
            CREATE TABLE orders (id int PRIMARY KEY, state text NOT NULL, fence bigint NOT NULL DEFAULT 0);
            INSERT INTO orders SELECT id, 'new' FROM generate_series(0, {count - 1}) AS id
            """);
        await create.ExecuteNonQueryAsync();
    }

    /// <summary>Updates an order by using the fencing technique that its ID selects.</summary>
    /// <returns><see langword="false"/> if the database rejected the fencing token.</returns>
    public async Task<bool> WriteAsync(int id, LockHandle held, string state)
    {
        try
        {
            switch (id % Guards.Length)
            {
                case 0:
                    await WriteWithNpgsqlAsync(id, held, state);
                    return true;
                case 1:
                    await using (Shop shop = new(_shop))
                    using (held.FenceSaveChanges())
                    {
                        shop.Update(new Order { Id = id, State = state });
                        await shop.SaveChangesAsync();
                    }
                    return true;
                default:
                    await using (NpgsqlCommand update = _source.CreateCommand("UPDATE orders SET state = $1, fence = $2 WHERE id = $3 AND fence <= $2"))
                    {
                        update.Parameters.AddWithValue(state);
                        update.Parameters.AddWithValue(held.FencingToken);
                        update.Parameters.AddWithValue(id);
                        return await update.ExecuteNonQueryAsync() == 1;
                    }
            }
        }
        catch (FenceRefusedException)
        {
            return false;
        }
    }

    public async Task<long> CountAsync(string state)
    {
        await using NpgsqlCommand count = _source.CreateCommand("SELECT count(*) FROM orders WHERE state = $1");
        count.Parameters.AddWithValue(state);
        return (long)(await count.ExecuteScalarAsync())!;
    }

    public ValueTask DisposeAsync() => _source.DisposeAsync();

    private async Task WriteWithNpgsqlAsync(int id, LockHandle held, string state)
    {
        await using NpgsqlConnection connection = await _source.OpenConnectionAsync();
        await using NpgsqlTransaction transaction = await connection.BeginTransactionAsync();
        await connection.AssertFenceAsync(held, transaction);
        await using NpgsqlCommand update = new("UPDATE orders SET state = $1 WHERE id = $2", connection, transaction)
        {
            Parameters = { new() { Value = state }, new() { Value = id } },
        };
        await update.ExecuteNonQueryAsync();
        await transaction.CommitAsync();
    }

    private sealed class Shop(DbContextOptions<Shop> options) : DbContext(options)
    {
        protected override void OnModelCreating(ModelBuilder modelBuilder) => modelBuilder.Entity<Order>(order =>
        {
            order.ToTable("orders");
            order.Property(one => one.Id).HasColumnName("id").ValueGeneratedNever();
            order.Property(one => one.State).HasColumnName("state");
        });
    }

    private sealed class Order
    {
        public int Id { get; init; }

        public string State { get; init; } = "";
    }
}
