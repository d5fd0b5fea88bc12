using System.Net;
using System.Net.Sockets;
using Coordinator.Client.Connection;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;

namespace Coordinator.Server.Http;

/// <summary>
/// Creates the web server's listening socket. Accepted connections inherit its options, which close a connection soon
/// after its client disappears, so that a dead client does not keep waiting for a lock.
/// </summary>
internal static class ListeningSocket
{
    /// <summary>The idle time after which TCP keep-alive probes begin.</summary>
    private const int SilenceSeconds = 10;
    private const int ProbeSeconds = 5;
    private const int ProbesMax = 3;

    // TCP_USER_TIMEOUT, which .NET has no name for. Keep-alive probes are not sent while data, such as an event
    // stream's, is unacknowledged. Without this option, Linux retransmits that data for about 15 minutes.
    private const int LinuxUserTimeout = 18;

    /// <summary>
    /// Binds the socket as Kestrel does, and adds limits on unsent data and on the time to detect a dead connection.
    /// </summary>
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
        // If the system does not support one of these options, its defaults apply.
        catch (SocketException)
        {
            return socket;
        }
        return socket;
    }
}
