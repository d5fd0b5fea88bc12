using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Text.Json;
using Coordinator.Installation.Operator;
using Coordinator.Installation.Postgres;
using Coordinator.Tests.Client;

namespace Coordinator.Tests.EndToEnd;

/// <summary>
/// Tests the integration of a server with a service manager, an OpenTelemetry collector, Prometheus and a backup
/// folder.
/// </summary>
[Collection(SiloProcesses.Name)]
[Trait("Category", "Long")]
[Trait("Category", "Processes")]
public sealed class ServiceTests
{
    [Fact]
    [Trait("Category", "Extended")]
    public async Task A_server_that_runs_as_a_Windows_service_shuts_down_gracefully_when_the_service_stops()
    {
        using TestSiloFolder home = new();
        using UserProcess service = UserProcess.Start("service", $"{home.Address} {home.DataFolder}");
        while (!(await service.ReadAsync()).Contains("Coordinator is ready", StringComparison.Ordinal))
            continue;
        service.Write("stop");
        List<string> written = [];
        do
            written.Add(await service.ReadAsync());
        while (written[^1] != "ended");
        Assert.Contains(written, line => line.Contains("Stopping: service stop requested", StringComparison.Ordinal));
        using Postmaster? left = home.FindPostmaster();
        Assert.Null(left);
    }

    [Fact]
    public async Task The_server_notifies_the_service_manager_and_sends_metrics_traces_and_logs_to_the_collector()
    {
        using TestSiloFolder home = new();
        string path = Path.Combine(home.Folder, "notify");
        using Socket manager = new(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
        manager.Bind(new UnixDomainSocketEndPoint(path));
        using HttpListener collector = Listen(out string address);
        ConcurrentDictionary<string, string> received = new();
        Task collecting = CollectAsync(collector, received);
        SiloStartOptions start = new()
        {
            Environment =
            {
                ["NOTIFY_SOCKET"] = path,
                ["OTEL_EXPORTER_OTLP_ENDPOINT"] = address,
                ["OTEL_EXPORTER_OTLP_PROTOCOL"] = "http/protobuf",
                ["OTEL_EXPORTER_OTLP_TIMEOUT"] = "60000",
                ["OTEL_METRIC_EXPORT_INTERVAL"] = "200",
                ["OTEL_BSP_SCHEDULE_DELAY"] = "200",
                ["OTEL_BLRP_SCHEDULE_DELAY"] = "200",
                ["OTEL_SERVICE_NAME"] = "locks-of-the-test",
            },
        };
        await using SiloProcess silo = SiloProcess.Start(home, start);
        Assert.Equal("READY=1", await HearAsync(manager));
        Assert.Equal(HttpStatusCode.OK, await silo.GetStatusAsync("/health/ready"));
        Assert.Equal(HttpStatusCode.NotFound, await silo.GetStatusAsync("/v1/config/none"));
        // Wait while the server runs, because its flush at shutdown is limited to two seconds.
        await ReceivedAsync("/v1/metrics", "coordinator.peer.leader");
        await ReceivedAsync("/v1/traces", "GET /v1/config/{name}");
        await ReceivedAsync("/v1/logs", "Using data folder");
        await silo.StopAsync();
        Assert.Equal("STOPPING=1", await HearAsync(manager));
        collector.Stop();
        await collecting;
        Assert.All((string[])["/v1/metrics", "/v1/traces", "/v1/logs"], signal =>
            Assert.Contains("locks-of-the-test", received.GetValueOrDefault(signal), StringComparison.Ordinal));
        Assert.DoesNotContain("/health/", received["/v1/traces"], StringComparison.Ordinal);

        Task ReceivedAsync(string signal, string text) =>
            UntilAsync(() => received.GetValueOrDefault(signal)?.Contains(text, StringComparison.Ordinal) == true, $"{signal} receives {text}");
    }

    [Fact]
    [Trait("Category", "Extended")]
    public async Task Automatic_backups_are_created_and_can_be_restored_directly()
    {
        using TestSiloFolder home = new();
        string folder = Path.Combine(home.Folder, "backups");
        string[] options = ["--Coordinator:Groups", "2", "--Coordinator:Backup:Folder", folder, "--Coordinator:Backup:Every", "7d"];
        await using (SiloProcess silo = SiloProcess.Start(home, options))
        {
            await silo.ReadyAsync();
            await silo.WroteAsync("Created and verified backup");
            using HttpClient http = new() { BaseAddress = home.Address };
            string metrics = await http.GetStringAsync("/metrics");
            Assert.Contains("coordinator_backup_interval_seconds 604800", metrics, StringComparison.Ordinal);
            Assert.Contains("coordinator_group_ready{coordinator_group=\"1\"} 1", metrics, StringComparison.Ordinal);
            using var status = JsonDocument.Parse(await http.GetStringAsync("/v1/status"));
            Assert.DoesNotContain(status.RootElement.GetProperty("warnings").EnumerateArray(),
                warning => warning.GetProperty("code").GetString() == "BackupOverdue");
            await silo.StopAsync();
        }

        // The restarted server finds the existing backup and does not create another. The server also runs even though
        // the service manager is missing.
        SiloStartOptions unmanaged = new() { Environment = { ["NOTIFY_SOCKET"] = Path.Combine(home.Folder, "nobody") } };
        await using (SiloProcess silo = SiloProcess.Start(home, unmanaged, options))
        {
            await silo.ReadyAsync();
            await silo.WroteAsync("Cannot notify the service manager");
            await silo.StopAsync();
        }
        string backup = Assert.Single(Directory.GetFileSystemEntries(folder));
        await SnapshotShowCommand.RunAsync(backup);
        using TestSiloFolder other = new();
        await using SiloProcess restored = SiloProcess.Start(other, "--Coordinator:Groups", "2", "--restore", backup, "--hold-back", "0s");
        await restored.ReadyAsync();
        await restored.StopAsync();
    }

    private static async Task<string> HearAsync(Socket manager)
    {
        using CancellationTokenSource timeout = new(TimeSpan.FromSeconds(60));
        byte[] message = new byte[100];
        return Encoding.UTF8.GetString(message, 0, await manager.ReceiveAsync(message, timeout.Token));
    }

    private static HttpListener Listen(out string address)
    {
        address = $"http://127.0.0.1:{FreePort.Find()}/";
        HttpListener listener = new() { Prefixes = { address } };
        listener.Start();
        return listener;
    }

    private static async Task CollectAsync(HttpListener collector, ConcurrentDictionary<string, string> received)
    {
        try
        {
            while (true)
            {
                HttpListenerContext request = await collector.GetContextAsync();
                using StreamReader body = new(request.Request.InputStream, Encoding.UTF8);
                string text = await body.ReadToEndAsync();
                received.AddOrUpdate(request.Request.Url!.AbsolutePath, text, (_, before) => before + text);
                request.Response.Close();
            }
        }
        catch (Exception e) when (e is HttpListenerException or ObjectDisposedException)
        {
            // The test has ended.
        }
    }
}
