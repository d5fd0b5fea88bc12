using System.Net;
using System.Net.Sockets;
using System.Net.WebSockets;
using Coordinator.Client;
using Coordinator.Client.Connection;
using Coordinator.Contracts;
using Coordinator.Server.Wire;

namespace Coordinator.Tests.Client;

/// <summary>Tests how the failure of a connection affects the next connection attempt.</summary>
public sealed class ConnectionSocketPumpTests
{
    [Fact]
    public async Task The_next_connection_does_not_prefer_an_address_to_which_a_write_failed()
    {
        using MemoryChannel unwritable = new();
        await unwritable.CloseAsync(WebSocketCloseStatus.NormalClosure, CancellationToken.None);
        CoordinatorClientOptions options = new()
        {
            Endpoints = { "http://127.0.0.1:1" },
            OpenSocket = (_, _, _) => Task.FromResult<IMessageChannel>(unwritable),
        };
        ClientGroupRouter groups = new(options);
        ClientLoop loop = new(groups, 0, groups.Clock);
        HostAddressResolver addresses = loop.Dials.AddressesOf("127.0.0.1");
        ConnectionSocketPump link = new(1, "http://127.0.0.1:1", options, TimeSpan.FromSeconds(1), loop);
        link.Start();
        SpinWait.SpinUntil(() => link.IdleTime < TimeSpan.MaxValue);
        addresses.Serves(new IPEndPoint(IPAddress.Loopback, 1));

        link.Send(new ClientFrame { Hello = new Hello() });
        link.Write();

        Assert.Null(addresses.Serving);
    }

    [Fact]
    [LinuxOnly]
    [Trait("Category", "Slow")]
    public async Task An_unanswered_TCP_handshake_times_out_after_one_second_and_the_next_one_after_two()
    {
        // Linux ignores a TCP handshake while the backlog is full, as a lost machine does.
        using TcpListener lost = new(IPAddress.Loopback, 0);
        lost.Start(backlog: 0);
        using TcpClient queued = new();
        await queued.ConnectAsync((IPEndPoint)lost.LocalEndpoint);
        using RecordedLog log = new();
        await using CoordinatorClient client = new(new CoordinatorClientOptions
        {
            Endpoints = { $"http://{lost.LocalEndpoint}" },
            SessionTtl = TimeSpan.FromMinutes(5),
            RequestTimeout = TimeSpan.FromMinutes(5),
            LoggerFactory = log,
        });
        using CancellationTokenSource done = new();

        Task read = client.Configuration.GetAsync("key", cancellationToken: done.Token);
        await UntilAsync(() => Timeouts().Length >= 2);
        await done.CancelAsync();

        Assert.EndsWith("within 1 s.", Timeouts()[0], StringComparison.Ordinal);
        Assert.EndsWith("within 2 s.", Timeouts()[1], StringComparison.Ordinal);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => read);

        string[] Timeouts() => [.. log.Lines.Select(line => line.Text).Where(text => text.Contains("did not accept", StringComparison.Ordinal))];
    }
}
