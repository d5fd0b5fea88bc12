using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using Coordinator.Client;
using Coordinator.Client.Orleans;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Npgsql;
using Orleans.Configuration;
using Orleans.Hosting;

namespace Coordinator.Tests.EndToEnd;

/// <summary>Tests servers that have a non-loopback Orleans endpoint and no security options.</summary>
[Collection(SiloProcesses.Name)]
[Trait("Category", "Long")]
[Trait("Category", "Processes")]
public sealed class AutomaticOrleansTlsSetupTests
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);
    private static readonly IPAddress Address = FactWithNetworkAttribute.Address;
    private static readonly SiloStartOptions SharedPostgres = new() { SharesPostgres = true };

    [FactWithNetwork]
    public async Task A_new_cluster_starts_and_admits_only_its_own_servers_and_local_clients()
    {
        using TestSiloFolder home = new(), secondHome = new();
        await using SiloProcess first = SiloProcess.Start(home, SharedPostgres, "--Coordinator:Orleans:Endpoint", Address.ToString());
        await first.ReadyAsync();
        int[] ports = [.. File.ReadAllText(Path.Combine(home.DataFolder, "orleans.ports")).Split(' ').Select(port => int.Parse(port, null))];

        await AssertRequiresListedKeyAsync(new IPEndPoint(Address, ports[0]));
        await AssertRejectsOtherAddressAsync(new IPEndPoint(Address, ports[1]));
        await first.WroteAsync("Rejected an Orleans client at 127.0.0.1");
        await WriteAsOrleansClientAsync(new IPEndPoint(Address, ports[1]));

        // The second server has a loopback endpoint, but it must still use the TLS keys of the cluster that it joins.
        await using SiloProcess second = SiloProcess.Start(secondHome, SharedPostgres, "--join", home.DataFolder);
        await second.ReadyAsync();

        // Simulate a database restored from an old backup, which lacks the membership row and the key of the second
        // server.
        await using (NpgsqlConnection connection = await home.ConnectAsync())
        {
            await using NpgsqlCommand restore = new(
                """
                SET search_path = coordinator_orleans;
                DELETE FROM member WHERE address = '127.0.0.1';
                DELETE FROM instance_key WHERE seen_at = (SELECT max(seen_at) FROM instance_key);
                UPDATE membership SET version = 2
                """,
                connection);
            await restore.ExecuteNonQueryAsync();
        }
        await second.WroteAsync("Rejoined the cluster");
        await second.StopAsync();
        await first.StopAsync();
    }

    private static async Task AssertRequiresListedKeyAsync(IPEndPoint silo)
    {
        using TcpClient tcp = new();
        await tcp.ConnectAsync(silo);
        string? subject = null;
        await using SslStream tls = new(tcp.GetStream(), leaveInnerStreamOpen: false, (_, remote, _, _) => (subject = remote?.Subject) is not null);
        await AssertClosedAsync(async () =>
        {
            await tls.AuthenticateAsClientAsync("instance");
            return await tls.ReadAsync(new byte[1]);
        });
        Assert.Equal("CN=instance", subject);
    }

    private static async Task AssertRejectsOtherAddressAsync(IPEndPoint gateway)
    {
        using TcpClient tcp = new(new IPEndPoint(IPAddress.Loopback, 0));
        await AssertClosedAsync(async () =>
        {
            await tcp.ConnectAsync(gateway);
            return await tcp.GetStream().ReadAsync(new byte[1]);
        });
    }

    private static async Task AssertClosedAsync(Func<Task<int>> read)
    {
        int bytes = 0;
        Exception? failure = await Xunit.Record.ExceptionAsync(async () => bytes = await read().WaitAsync(Timeout));
        Assert.True(bytes == 0 && failure is null or IOException or SocketException or AuthenticationException, $"{bytes} bytes, {failure}");
    }

    private static async Task WriteAsOrleansClientAsync(IPEndPoint gateway)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.UseOrleansClient(client => client
            .Configure<ClusterOptions>(cluster => cluster.ClusterId = cluster.ServiceId = "coordinator")
            .UseStaticClustering(gateway)
            .UseCoordinator());
        using IHost host = builder.Build();
        await host.StartAsync().WaitAsync(Timeout);
        await host.Services.GetRequiredService<CoordinatorClient>().Configuration.PutAsync("a", "1");
        await host.StopAsync();
    }
}
