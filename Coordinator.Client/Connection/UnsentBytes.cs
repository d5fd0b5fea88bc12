using System.Net.Sockets;

namespace Coordinator.Client.Connection;

/// <summary>
/// Limits the amount of data that the operating system has accepted for a socket but not yet sent. Without a limit, the
/// backlog can reach megabytes. On a slow link, it would delay a keep-alive beyond the session TTL, and the sender
/// could not detect whether data is still being transmitted.
/// </summary>
internal static class UnsentBytes
{
    private const int Max = 32 * 1024;

    // TCP_NOTSENT_LOWAT, which .NET does not define.
    private const int LinuxOption = 25;

    /// <summary>
    /// Limits the number of unsent bytes that the operating system buffers for a socket. This method has an effect only
    /// on Linux.
    /// </summary>
    /// <param name="socket">A TCP socket. Accepted sockets inherit the limit from a listening socket.</param>
    public static void Limit(Socket socket)
    {
        if (!OperatingSystem.IsLinux())
            return;
        try
        {
            socket.SetRawSocketOption((int)SocketOptionLevel.Tcp, LinuxOption, BitConverter.GetBytes(Max));
        }
        // A Linux-compatible environment, such as a sandbox, might not support the option. The connection works without
        // it.
        catch (SocketException)
        {
            return;
        }
    }
}
