using System.Net;
using System.Net.Sockets;
using Coordinator.Client.Connection;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;

namespace Coordinator.Silo.Http;

/// <summary>
/// What the web server listens on. What is set here holds for each connection that is accepted: one whose client has vanished
/// without a word ends soon, so that nobody waits for a lock in its name.
/// </summary>
internal static class ListeningSocket
{
    /// <summary>A connection over which nothing came for so long is probed.</summary>
    private const int SilenceSeconds = 10;
    private const int ProbeSeconds = 5;
    private const int ProbesMax = 3;

    // TCP_USER_TIMEOUT, which the runtime has no name for. No probes are sent while sent data, such as an event stream's, has not
    // been acknowledged, and the system would send that again for a quarter of an hour.
    private const int LinuxUserTimeout = 18;

    /// <summary>As usual, but for what its connections may hold back, and for how long they may be dead.</summary>
    public static Socket Bind(EndPoint endpoint)
    {
        Socket socket = SocketTransportOptions.CreateDefaultBoundListenSocket(endpoint);
        if (socket.ProtocolType != ProtocolType.Tcp)
            return socket;
        UnsentBytes.Limit(socket);
        socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive, true);
        try
        {
            socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime, SilenceSeconds);
            socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval, ProbeSeconds);
            socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveRetryCount, ProbesMax);
            if (OperatingSystem.IsLinux())
            {
                int milliseconds = (SilenceSeconds + ProbeSeconds * ProbesMax) * 1000;
                socket.SetRawSocketOption((int)SocketOptionLevel.Tcp, LinuxUserTimeout, BitConverter.GetBytes(milliseconds));
            }
        }
        // A system that doesn't know one of them goes by its own times.
        catch (SocketException)
        {
            return socket;
        }
        return socket;
    }
}
