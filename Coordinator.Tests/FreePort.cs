using System.Net;
using System.Net.Sockets;

namespace Coordinator.Tests;

/// <summary>
/// A port of this machine that nobody listens at now. It may be used seconds later: so no other test of this process is given
/// it, and it is none of those that the system gives to connections, silos to Orleans (from 11111 and from 30000 on), or
/// that instances of an application take (from 17400 on).
/// </summary>
internal static class FreePort
{
    private const int First = 12_000;
    private const int Count = 5_000;

    // Several processes may run tests.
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
                // The next one, then.
            }
        }
    }
}
