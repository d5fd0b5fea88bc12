using System.Net;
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
}
