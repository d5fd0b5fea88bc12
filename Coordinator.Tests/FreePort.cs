using System.Net;
using System.Net.Sockets;

namespace Coordinator.Tests;

/// <summary>
/// Finds a free local port, which the caller can bind seconds later and bind again after a restart. The ports are
/// outside the ephemeral range, the Orleans ranges (from 11111 and from 30000) and the range that Coordinator uses when
/// it is hosted in an application (from 17400).
/// </summary>
/// <remarks>
/// Invariant: a process returns only ports of a block that it has reserved. The programs that tests start, and other
/// test runs, therefore never choose a port that is unbound only for the moment.
/// </remarks>
internal static class FreePort
{
    private const int First = 12_000;
    private const int BlockSize = 50;
    private const int Blocks = 100;

    /// <summary>The oldest block is released after this many, when the tests that used it have long ended.</summary>
    private const int MaxReservations = 20;

    private static readonly Lock Gate = new();
    private static readonly Queue<Socket> Reservations = new();
    private static readonly Queue<int> Unused = new();
    private static int _block = Random.Shared.Next(Blocks);

    public static int Find()
    {
        lock (Gate)
        {
            while (true)
            {
                if (!Unused.TryDequeue(out int port))
                    TryReserveNextBlock();
                else if (IsFree(port))
                    return port;
            }
        }
    }

    // A UDP socket on the first port reserves the block until the process exits, and leaves the TCP port usable.
    private static void TryReserveNextBlock()
    {
        _block = (_block + 1) % Blocks;
        int first = First + (_block * BlockSize);
        if (TryBind(SocketType.Dgram, first) is not { } reservation)
            return;

        Reservations.Enqueue(reservation);
        if (Reservations.Count > MaxReservations)
            Reservations.Dequeue().Dispose();
        foreach (int port in Enumerable.Range(first, BlockSize))
            Unused.Enqueue(port);
    }

    // The probe must not listen. A process that another test is starting briefly inherits the socket, and an inherited
    // listener would make the caller's bind fail.
    private static bool IsFree(int port)
    {
        using Socket? probe = TryBind(SocketType.Stream, port);
        return probe is not null;
    }

    private static Socket? TryBind(SocketType type, int port)
    {
        Socket socket = new(AddressFamily.InterNetwork, type, type == SocketType.Stream ? ProtocolType.Tcp : ProtocolType.Udp);
        try
        {
            socket.Bind(new IPEndPoint(IPAddress.Loopback, port));
            return socket;
        }
        catch (SocketException e) when (e.SocketErrorCode is SocketError.AddressAlreadyInUse or SocketError.AccessDenied)
        {
            socket.Dispose();
            return null;
        }
    }
}
