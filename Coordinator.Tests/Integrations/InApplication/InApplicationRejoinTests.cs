using System.Net;
using System.Net.Sockets;
using Coordinator.Grains.Orleans;
using Coordinator.InApplication;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Npgsql;

namespace Coordinator.Tests.Integrations.InApplication;

/// <summary>Tests instances that must rejoin the cluster without an application restart.</summary>
public sealed class InApplicationRejoinTests(PostgresServer server) : InApplicationTest(server)
{
    private const int Joined = 4500;
    private const int Unavailable = 4501;

    [Fact]
    [Trait("Category", "Slow")]
    public async Task An_instance_with_a_fixed_port_joins_after_its_start_failed()
    {
        // Make the start fail by creating a directory where the silo writes a file. The silo writes that file after it
        // has opened its port.
        DirectoryInfo obstacle = Directory.CreateDirectory(Path.Combine(Folder, "silos", "2", "orleans.silo"));

        await AssertJoinsAfterFailureAsync(() =>
        {
            obstacle.Delete();
            return Task.CompletedTask;
        });
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task An_instance_with_a_fixed_port_joins_after_it_was_declared_dead_while_joining()
    {
        // A member that does not respond keeps the instance in the joining state.
        using TcpListener unresponsive = new(IPAddress.Loopback, 0);
        unresponsive.Start();
        await OrleansTables.InstallAsync(ConnectionString, CancellationToken.None);
        await ExecuteAsync(
            $"""
            INSERT INTO coordinator_orleans.membership VALUES ('coordinator', 2);
            INSERT INTO coordinator_orleans.member
            VALUES ('coordinator', '127.0.0.1', {((IPEndPoint)unresponsive.LocalEndpoint).Port}, 1, 'other', 'host', 3, 0, NULL, now(), now());
            CREATE FUNCTION declare_dead() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
                UPDATE coordinator_orleans.member SET status = 6 WHERE port = NEW.port;
                UPDATE coordinator_orleans.membership SET version = version + 1;
                RETURN NULL;
            END $$;
            CREATE TRIGGER declare_dead AFTER INSERT ON coordinator_orleans.member FOR EACH ROW EXECUTE FUNCTION declare_dead()
            """);

        await AssertJoinsAfterFailureAsync(() => ExecuteAsync(
            """
            DROP FUNCTION declare_dead CASCADE;
            UPDATE coordinator_orleans.member SET status = 6;
            UPDATE coordinator_orleans.membership SET version = version + 1
            """));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task An_instance_rejoins_when_the_database_is_restored_from_a_backup_taken_before_it_joined()
    {
        IHost first = await StartAsync();
        await PutAsync(first, "1");
        await ExecuteAsync(
            """
            SET search_path = coordinator_orleans;
            CREATE TABLE saved_membership AS TABLE membership; CREATE TABLE saved_member AS TABLE member; CREATE TABLE saved_key AS TABLE instance_key
            """);
        IHost second = await StartAsync();
        await PutAsync(second, "2");

        await ExecuteAsync(
            """
            SET search_path = coordinator_orleans;
            DELETE FROM member; INSERT INTO member TABLE saved_member;
            UPDATE membership SET version = (SELECT version FROM saved_membership);
            DELETE FROM instance_key; INSERT INTO instance_key TABLE saved_key
            """);
        IHost third = await StartAsync();

        await using NpgsqlConnection connection = await Server.ConnectAsync(Database);
        await using NpgsqlCommand active = new("SELECT count(*) FROM coordinator_orleans.member WHERE status = 3", connection);
        using CancellationTokenSource timeout = new(WaitTimeout);
        while (await active.ExecuteScalarAsync(timeout.Token) is not 3L)
            await Task.Delay(20, timeout.Token);
        foreach (IHost instance in (IHost[])[first, second, third])
            await PutAsync(instance, "3");
    }

    private async Task AssertJoinsAfterFailureAsync(Func<Task> removeCause)
    {
        using NotedLogs logs = new();
        HostApplicationBuilder builder = Builder();
        builder.Logging.AddProvider(logs);
        int port = FreePort.Find();
        builder.Services.Configure<InstanceOptions>(options => options.Port = port);
        Task<IHost> starting = StartAsync(builder);

        await logs.FirstAsync(Unavailable).WaitAsync(WaitTimeout);
        await removeCause();

        await logs.FirstAsync(Joined).WaitAsync(WaitTimeout);
        await PutAsync(await starting, "1");
    }
}
