using Microsoft.EntityFrameworkCore;

namespace Coordinator.Tests.Fences;

/// <summary>The Entity Framework Core context for the guarded table of a <see cref="FenceTest"/>.</summary>
internal sealed class Shop(DbContextOptions<Shop> options) : DbContext(options)
{
    public DbSet<Order> Orders => Set<Order>();

    protected override void OnModelCreating(ModelBuilder modelBuilder) => modelBuilder.Entity<Order>(order =>
    {
        order.ToTable("orders");
        order.Property(one => one.Id).HasColumnName("id").ValueGeneratedNever();
        order.Property(one => one.State).HasColumnName("state");
    });
}

internal sealed class Order
{
    public int Id { get; set; }

    public required string State { get; set; }
}
