using System.Net;
using System.Net.Sockets;

namespace Coordinator.Tests;

/// <summary>
/// Finds a free local port. The caller may bind the port seconds later, so consecutive calls return different ports.
/// The ports are outside the ephemeral range, the Orleans ranges (from 11111 and from 30000) and the range that
/// Coordinator uses when it is hosted in an application (from 17400).
/// </summary>
internal static class FreePort
{
    private const int First = 12_000;
    private const int Count = 5_000;

    // Start at a random offset, because several processes may run tests.
    private static int _last = Random.Shared.Next(Count);

    public static int Find()
    {
        while (true)
        {
            int port = First + Interlocked.Increment(ref _last) % Count;
            try
            {
                using TcpListener probe = new(IPAddress.Loopback, port);
                probe.Start();
                return port;
            }
            catch (SocketException e) when (e.SocketErrorCode == SocketError.AddressAlreadyInUse)
            {
                // Try the next port.
            }
        }
    }
}
