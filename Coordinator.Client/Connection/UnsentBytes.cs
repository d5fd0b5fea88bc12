using System.Net.Sockets;

namespace Coordinator.Client.Connection;

/// <summary>
/// Limits the data that the operating system has accepted but not yet sent. Without a limit, that can be megabytes. On
/// a slow link, a keep-alive would then be delayed beyond the session TTL, and send progress would be invisible.
/// </summary>
internal static class UnsentBytes
{
    private const int Max = 32 * 1024;

    // TCP_NOTSENT_LOWAT, which .NET does not define.
    private const int LinuxOption = 25;

    /// <summary>Applies the limit on Linux.</summary>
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
