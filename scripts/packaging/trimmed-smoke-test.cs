// A smoke test that scripts/packages publishes with trimming and runs against a server. Its only argument is the server
// URL.
using System.Text.Json.Serialization;
using Coordinator.Client;

await using CoordinatorClient client = new(new CoordinatorClientOptions { Endpoints = [args[0]] });
await using LockHandle held = await client.Locks.AcquireAsync("trimmed/prices", TimeSpan.FromSeconds(10));

Price written = new("EUR", 42);
await client.Configuration.PutJsonAsync("trimmed/price", written, ShopJsonContext.Default.Price);
Price? read = (await client.Configuration.GetAsync("trimmed/price"))?.GetJson(ShopJsonContext.Default.Price);
if (read == written)
    return 0;
Console.Error.WriteLine($"The program wrote {written} and read {read}.");
return 1;

internal sealed record Price(string Currency, int Amount);

[JsonSerializable(typeof(Price))]
internal sealed partial class ShopJsonContext : JsonSerializerContext;
