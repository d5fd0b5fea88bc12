using System.Net;
using System.Net.Sockets;

namespace Coordinator.Grains;

/// <summary>Checks whether a process is listening at a silo's address.</summary>
internal static class SiloEndpoint
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// Returns whether the port is closed (<c>ECONNREFUSED</c>). This does not prove that the silo has exited,
    /// because a firewall can cause the same error, and an address such as 127.0.0.1 can refer to the wrong machine. A
    /// timeout proves nothing, because a paused silo does not respond either.
    /// </summary>
    public static async Task<bool> IsDesertedAsync(IPEndPoint endpoint, CancellationToken cancellationToken)
    {
        using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.CancelAfter(WaitTimeout);
        using Socket socket = new(endpoint.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            await socket.ConnectAsync(endpoint, limit.Token);
            return false;
        }
        catch (SocketException e)
        {
            return e.SocketErrorCode == SocketError.ConnectionRefused;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return false;
        }
    }
}
