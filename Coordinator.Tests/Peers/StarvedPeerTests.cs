using Coordinator.Tests.Client;
using Coordinator.Tests.Postgres;
using Coordinator.Tests.Storage;

namespace Coordinator.Tests.Peers;

/// <summary>Tests that a single peer does not depend on the thread pool of its process.</summary>
[Trait("Category", "Slow")]
[Trait("Category", "Processes")]
public sealed class StarvedPeerTests(PostgresServer server) : StorageTest(server)
{
    [Fact]
    public Task A_single_peer_serves_requests_and_expires_sessions_while_the_thread_pool_is_starved() => RunAsync(Server.ConnectionString(Database));

    /// <summary>Behind a pooler, a write is a batch of several statements.</summary>
    [PgBouncerFact]
    public async Task A_single_peer_behind_a_pooler_does_not_need_the_thread_pool() => await RunAsync((await StartPoolerAsync()).ConnectionString(Database));

    private static async Task RunAsync(string connectionString)
    {
        using UserProcess program = UserProcess.Start(StarvedPeerProgram.Name, connectionString);

        Assert.Equal($"wrote and read {StarvedPeerProgram.Keys}", await program.ReadAsync());
        Assert.Equal("kept alive: Ok", await program.ReadAsync());
        Assert.Equal("expired", await program.ReadAsync());
        Assert.Equal("watchdog: TimeoutException", await program.ReadAsync());
    }
}
