using System.Net;
using System.Net.WebSockets;
using Coordinator.Client;
using Coordinator.Client.Connection;
using Coordinator.Contracts;

namespace Coordinator.Tests.Client;

/// <summary>Tests how the failure of a connection affects the next connection attempt.</summary>
public sealed class SocketLinkTests
{
    [Fact]
    public void The_next_connection_does_not_prefer_an_address_to_which_a_write_failed()
    {
        CoordinatorClientOptions options = new()
        {
            Endpoints = { "http://127.0.0.1:1" },
            OpenSocket = (_, _, _) => Task.FromResult<WebSocket>(new DeafSocket()),
        };
        ClientGroups groups = new(options);
        ClientLoop loop = new(groups, 0, groups.Clock);
        HostAddresses addresses = loop.Dials.AddressesOf("127.0.0.1");
        SocketLink link = new(1, "http://127.0.0.1:1", options, TimeSpan.FromSeconds(1), loop);
        link.Start();
        SpinWait.SpinUntil(() => link.Silence < TimeSpan.MaxValue);
        addresses.Serves(new IPEndPoint(IPAddress.Loopback, 1));

        link.Send(new ClientFrame { Hello = new Hello() });
        link.Write();

        Assert.Null(addresses.Serving);
    }

    private sealed class DeafSocket : WebSocket
    {
        private readonly TaskCompletionSource<WebSocketReceiveResult> _aborted = new();

        public override WebSocketCloseStatus? CloseStatus => null;

        public override string? CloseStatusDescription => null;

        public override WebSocketState State => WebSocketState.Open;

        public override string? SubProtocol => null;

        public override void Abort() => _aborted.TrySetException(new WebSocketException("aborted"));

        public override void Dispose() => Abort();

        public override Task CloseAsync(WebSocketCloseStatus closeStatus, string? statusDescription, CancellationToken cancellationToken) =>
            Task.CompletedTask;

        public override Task CloseOutputAsync(WebSocketCloseStatus closeStatus, string? statusDescription, CancellationToken cancellationToken) =>
            Task.CompletedTask;

        public override Task<WebSocketReceiveResult> ReceiveAsync(ArraySegment<byte> buffer, CancellationToken cancellationToken) => _aborted.Task;

        public override Task SendAsync(
            ArraySegment<byte> buffer, WebSocketMessageType messageType, bool endOfMessage, CancellationToken cancellationToken) =>
            Task.FromException(new WebSocketException("nobody takes it"));
    }
}
