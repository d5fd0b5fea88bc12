using Coordinator.Client;
using Npgsql;

// A web application that hosts Coordinator in its own PostgreSQL database. Start any number of instances:
//   export ConnectionStrings__shop='Host=127.0.0.1;Username=postgres;Password=…;Database=shop'
//   dotnet run -- --environment Development    (Other environments need an existing database.)
//   curl -X POST http://127.0.0.1:5000/orders/42/ship
// samples/Shop.Tests contains its integration tests.
WebApplicationBuilder builder = WebApplication.CreateBuilder(args);
builder.AddCoordinator("shop");
builder.Services.AddSingleton(_ => NpgsqlDataSource.Create(builder.Configuration.GetConnectionString("shop")!));
WebApplication app = builder.Build();

// Only one instance at a time migrates the database.
await using (await app.Services.GetRequiredService<CoordinatorClient>().Locks.AcquireAsync("shop/migrations", TimeSpan.FromMinutes(5)))
{
    await using NpgsqlCommand migrate = app.Services.GetRequiredService<NpgsqlDataSource>()
        .CreateCommand("CREATE TABLE IF NOT EXISTS shipment (order_id int NOT NULL, parcel uuid NOT NULL)");
    await migrate.ExecuteNonQueryAsync();
}

// Returns the order's parcel, and orders one from the carrier if there is none yet.
app.MapPost("/orders/{id:int}/ship", async (int id, CoordinatorClient coordinator, NpgsqlDataSource shop) =>
{
    await using LockHandle? held = await coordinator.Locks.TryAcquireAsync($"orders/{id}");
    if (held is null)
        return Results.Conflict($"Order {id} is being shipped.");
    await using NpgsqlCommand find = shop.CreateCommand("SELECT parcel FROM shipment WHERE order_id = $1");
    find.Parameters.AddWithValue(id);
    if (await find.ExecuteScalarAsync(held.LostToken) is Guid known)
        return Results.Ok(known);

    var parcel = Guid.NewGuid();
    await using NpgsqlCommand save = shop.CreateCommand("INSERT INTO shipment VALUES ($1, $2)");
    save.Parameters.AddWithValue(id);
    save.Parameters.AddWithValue(parcel);
    await save.ExecuteNonQueryAsync(held.LostToken);
    return Results.Ok(parcel);
});
await app.RunAsync();
