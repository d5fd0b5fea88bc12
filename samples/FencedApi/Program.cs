using Coordinator.Client;
using Coordinator.Fences.Npgsql;
using Coordinator.Hosting;
using Npgsql;

// Any number of instances can ship orders. Only one instance at a time calls the carrier for an order, and only the
// latest holder of the order's lock can write.
//   export ConnectionStrings__Shop='Host=127.0.0.1;Username=shop;Password=…;Database=shop'
//   curl -X POST http://127.0.0.1:5000/orders/42/ship
// To see the fence reject a late write, pause a request between the carrier's response and the write. Then force the
// release of its lock and ship the order again:
//   curl -X POST 'http://127.0.0.1:5000/orders/43/ship?pauseSeconds=30' &
//   coordctl force-release orders/43 --reason 'a test'; curl -X POST http://127.0.0.1:5000/orders/43/ship
WebApplicationBuilder builder = WebApplication.CreateBuilder(args);
builder.Services.AddCoordinatorClient(builder.Configuration.GetSection("Coordinator"));
builder.Services.AddSingleton(NpgsqlDataSource.Create(builder.Configuration.GetConnectionString("Shop")
    ?? throw new InvalidOperationException("No database is configured. Set ConnectionStrings__Shop.")));
WebApplication app = builder.Build();
NpgsqlDataSource database = app.Services.GetRequiredService<NpgsqlDataSource>();
await database.InstallFencesAsync();
await using (NpgsqlCommand create = database.CreateCommand("CREATE TABLE IF NOT EXISTS shipment (order_id int PRIMARY KEY, parcel text NOT NULL)"))
    await create.ExecuteNonQueryAsync();

app.MapPost("/orders/{id:int}/ship", async (int id, int? pauseSeconds, CoordinatorClient coordinator, NpgsqlDataSource shop, CancellationToken stopping) =>
{
    await using LockHandle held = await coordinator.Locks.AcquireAsync($"orders/{id}", TimeSpan.FromSeconds(10), stopping);
    using var working = CancellationTokenSource.CreateLinkedTokenSource(held.LostToken, stopping);
    try
    {
        // A repeated request does not order a second parcel. After this fenced read, earlier holders of the lock can no
        // longer write.
        string? parcel = await ExecuteAsync(shop, held, working.Token, "SELECT parcel FROM shipment WHERE order_id = $1", id);
        if (parcel is null)
        {
            string ordered = await CallCarrierAsync(working.Token);
            // Simulates a process pause, which can happen anywhere. A paused process does not notice that its lock is
            // lost, so the database must reject its write.
            await Task.Delay(TimeSpan.FromSeconds(pauseSeconds ?? 0), stopping);
            parcel = await ExecuteAsync(shop, held, stopping, "INSERT INTO shipment VALUES ($1, $2) RETURNING parcel", id, ordered);
        }
        return Results.Ok(new { id, parcel });
    }
    catch (Exception e) when (e is FenceRefusedException || held.LostToken.IsCancellationRequested)
    {
        return Results.Conflict($"Another instance has taken over order {id}.");
    }
});
await app.RunAsync();

// Runs one statement in a transaction that first verifies the lock's fencing token.
static async Task<string?> ExecuteAsync(NpgsqlDataSource shop, LockHandle held, CancellationToken stopping, string sql, params object[] values)
{
    await using NpgsqlConnection connection = await shop.OpenConnectionAsync(stopping);
    await using NpgsqlTransaction transaction = await connection.BeginTransactionAsync(stopping);
    await connection.AssertFenceAsync(held, transaction, stopping);
    await using NpgsqlCommand command = new(sql, connection, transaction);
    foreach (object value in values)
        command.Parameters.Add(new NpgsqlParameter { Value = value });
    var result = (string?)await command.ExecuteScalarAsync(stopping);
    await transaction.CommitAsync(stopping);
    return result;
}

static async Task<string> CallCarrierAsync(CancellationToken stopping)
{
    await Task.Delay(TimeSpan.FromSeconds(1), stopping);
    return Guid.NewGuid().ToString("N");
}
