using Coordinator.Client.Orleans;
using Coordinator.Grains.Orleans;
using Coordinator.Tests.Client;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Npgsql;
using Orleans.Hosting;

namespace Coordinator.Tests.Orleans;

/// <summary>Tests the log of a silo whose peers take a long time to load.</summary>
[System.Diagnostics.CodeAnalysis.SuppressMessage("Reliability", "CA1001", Justification = "The recorded log holds no resources.")]
[Trait("Category", "Slow")]
public sealed class SlowRestartTests(PostgresServer server) : SiloScenario(server)
{
    private const int QuorumLost = 3047, LoadsSlowly = 3059;

    private readonly RecordedLog _log = new();

    protected override OrleansGroupOptions Options() => base.Options() with { LeaderTimeout = TimeSpan.FromSeconds(1) };

    protected override void Configure(ISiloBuilder silo)
    {
        UseLongClientTimeouts(silo);
        silo.Services.AddSingleton<ILoggerFactory>(_log);
    }

    [Fact]
    public async Task Peers_that_are_still_loading_are_no_quorum_loss()
    {
        await StopAsync(Running[0]);
        OrleansGroupOptions options = await WithDatabasesAsync(await CreateDirectoryAsync());
        TestSilo first = await StartAsync(options);
        await first.Grains.GetCoordinator().Configuration.PutAsync("key", "before");
        await StopAsync(first);
        await using NpgsqlConnection east = await BlockLoadsAsync(options.Databases["east"]), west = await BlockLoadsAsync(options.Databases["west"]);
        _log.Lines.Clear();

        Task<TestSilo> restart = StartAsync(options);
        await UntilAsync(() => Task.FromResult(_log.Lines.Any(line => line.Id is QuorumLost or LoadsSlowly)), "the wait is logged");
        await Task.WhenAll(east.CloseAsync(), west.CloseAsync());
        await (await restart).Grains.GetCoordinator().Configuration.PutAsync("key", "after");

        Assert.Empty(_log.Lines.Where(line => line.Id == QuorumLost).Select(line => line.Text));
    }

    private async Task<NpgsqlConnection> BlockLoadsAsync(string database)
    {
        NpgsqlConnection connection = await ConnectAsync(database);
        await using NpgsqlCommand block = new("BEGIN; LOCK coordinator.snapshot_chunk", connection);
        await block.ExecuteNonQueryAsync();
        return connection;
    }
}
